"""Fill the past day of a stopped agent with the I/O that it measured last, so that a test need not wait for it."""

import sys
import time
from pathlib import Path

from pathfleet.features.load.agent.recorder import NAME
from pathfleet.features.load.agent.sample_file import read_file, write_file
from pathfleet.features.load.core.port_history import SCALES
from pathfleet.features.load.core.rings import LoadRings

FILE = Path("/var/lib/pathfleet", NAME)

now = time.time()
measured, repeated = read_file(FILE, LoadRings), LoadRings()
keys = [tuple(word.split(":", 1)) for word in sys.argv[1:]]
# the newest point is incomplete
sample = {key: [*filter(None, measured.points(key, "hour", now))][-2] for key in keys}
for step in SCALES["day"].steps(now):
    repeated.add(step * SCALES["day"].interval, sample)
write_file(FILE, repeated.content())
