import subprocess
import sys

_RACE = """
import sys, msgspec
from concurrent.futures import ThreadPoolExecutor

sys.setswitchinterval(1e-6)
text = msgspec.json.encode({f"f{n}": {"a": ["x"]} for n in range(10)})
with ThreadPoolExecutor(2) as threads:
    for _ in range(100):
        kind = msgspec.defstruct("K", [(f"f{n}", msgspec.defstruct("I", [("a", "list[str]")])) for n in range(10)])
        print(*threads.map(lambda _: msgspec.json.decode(text, type=kind).f9.a[0], range(2)))
"""


def test_two_threads_can_be_the_first_to_use_a_type():
    done = subprocess.run([sys.executable, "-c", _RACE], capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout) == (0, "x x\n" * 100)
