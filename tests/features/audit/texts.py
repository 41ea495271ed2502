"""Outputs of `multipath -ll` and `nvme list-subsys`."""

import json

from tests.cli.commands import run
from tests.features.audit.hosts import DOWN, UP, listing

HALF = listing(UP, DOWN, UP, DOWN)
SUBSYSTEM = """nvme-subsys1 - NQN=nqn.2020-01.com.example:box
               hostnqn=nqn.2020-01.com.example:host
\\
 +- nvme1 tcp traddr=192.0.2.10,trsvcid=4420 live optimized
 +- nvme2 tcp traddr=198.51.100.10 trsvcid=4420 connecting non-optimized
"""
FOREIGN = """uuid.1234 [nvme]:nvme1n1 NVMe,ACME Flash,1.0
size=2097152 features='n/a' hwhandler='ANA' wp=rw
|-+- policy='n/a' prio=50 status=optimized
| `- 1:1:1 nvme1c1n1 0:0 n/a optimized live
`-+- policy='n/a' prio=0 status=inaccessible
  `- 1:2:1 nvme1c2n1 0:0 n/a inaccessible live
"""


def inspected(text, encoding="utf-8"):
    ran = run("inspect", "-", "-ojson", stdin=text.encode(encoding))
    found = json.loads(ran.out)
    return ran.code, found["reason"] or [f"{each['paths-active']}/{each['paths-total']}" for each in found["maps"]]
