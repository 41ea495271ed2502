"""Run `guest/writer.py` on a node, and check what it wrote."""

import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass

from tests.patience import block_until
from tests.vm.cluster.cluster import Node, restore

STATE = "/run/writer"
PATIENCE_SECONDS = 120


@dataclass(frozen=True)
class Writer:
    """A program in a guest that writes blocks with checksums."""

    node: Node
    device: str

    @contextmanager
    def writing(self) -> Iterator[None]:
        """Run the program. Connect the fabrics and stop it at the end."""
        self.node.guest.run(
            f"rm -f {STATE}; setsid /usr/local/sbin/writer {self.device} {STATE} > {STATE}.log 2>&1 &"
            f" echo $! > {STATE}.pid"
        )
        try:
            yield
        finally:
            restore(self.node)  # a process that waits for I/O cannot be stopped
            self.node.guest.run(
                f"kill $(cat {STATE}.pid); while kill -0 $(cat {STATE}.pid) 2>/dev/null; do sleep 0.1; done",
                deadline=PATIENCE_SECONDS,
            )

    def acknowledged(self) -> int:
        """Return the number of blocks that the device has acknowledged."""
        return int((self.node.guest.run(f"cat {STATE} || echo 0").stdout.split() or [b"0"])[0])

    def goes_on(self) -> None:
        """Wait until the device has acknowledged more blocks."""
        before = self.acknowledged()
        block_until(self.acknowledged, lambda now: now > before + 1, seconds=PATIENCE_SECONDS, explain=self.log)

    def is_waiting(self, seconds: float) -> None:
        """Check for some time that the device acknowledges no block and the program gets no error."""
        before = self.acknowledged()
        time.sleep(seconds)
        assert self.acknowledged() == before
        assert self.node.guest.run(f"kill -0 $(cat {STATE}.pid)", check=False).code == 0, self.log()

    def found(self) -> str:
        """Verify all blocks and return the result. Fails if any are lost."""
        return self.node.guest.run(f"writer verify {self.device} {STATE}").stdout.decode().strip()

    def log(self) -> str:
        return self.node.guest.run(f"cat {STATE}.log", check=False).stdout.decode()
