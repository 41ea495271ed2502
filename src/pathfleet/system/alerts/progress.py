"""Which receivers of a route have a message, so that another try leaves them out."""

from __future__ import annotations

import hashlib

from pathfleet.core.alerts.record import Message
from pathfleet.system.alerts.deliver import Result


class Progress:
    """What one try has done so far. Most attributes are those of its `Result`."""

    def __init__(self, message: Message | None) -> None:
        self._id = message.id if message else ""
        self._earlier = frozenset(message.reached if message else ())
        self.reached = {*self._earlier}
        #: When the process was ready to contact the service, by the monotonic clock.
        self.ready_at: float | None = None
        self.is_final = False
        self.may_repeat = False
        self.cautions: tuple[str, ...] = ()
        self.exposure: str | None = None
        self.tls_options: str | None = None

    def result(self, error: str | None) -> Result:
        """Return the result of the try."""
        return Result(
            error=error,
            reached=tuple(self.reached),
            is_final=self.is_final,
            may_repeat=self.may_repeat,
            cautions=self.cautions,
            exposure=self.exposure,
            tls_options=self.tls_options,
        )

    def had(self, receiver: str) -> bool:
        """Return whether an earlier try has reached a receiver."""
        return self._mark(receiver) in self._earlier

    def add(self, receiver: str) -> None:
        """Note that a receiver has the message."""
        self.reached.add(self._mark(receiver))

    def _mark(self, receiver: str) -> str:
        # the store gets no receiver, because a topic or a device can be a secret
        return hashlib.sha256(f"{self._id} {receiver}".encode()).hexdigest()[:10]
