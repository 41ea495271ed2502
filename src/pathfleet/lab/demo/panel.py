"""The API operations behind the web UI's lab panel. Only the hosts of a demo have them."""

from __future__ import annotations

import hmac

from msgspec import Struct

from pathfleet.api.server.envelope import JSONResponse, envelope
from pathfleet.api.server.operation import Call, Operation, operation
from pathfleet.api.server.sign_in import with_cookie
from pathfleet.cluster.store.tokens import Role, digest, new_secret
from pathfleet.errors import BadRequest, Busy, SettingsError, Unauthorized
from pathfleet.lab.demo.client import Question
from pathfleet.lab.demo.control import Control
from pathfleet.lab.fabric.faults import FAULTS
from pathfleet.lab.fabric.san import San
from pathfleet.lab.fabric.topology import Applied


class Possible(Struct, frozen=True, rename="kebab"):
    """A fault for components of the kinds `applies_to`. `value` names its value, in brackets if it is optional.

    The first fault for a kind is the default.
    """

    name: str
    help: str
    applies_to: tuple[str, ...]
    value: str


class Lab(Struct, frozen=True, rename="kebab"):
    """The components (kind by name), the possible faults, and the current ones, oldest first.

    `node` is the host that replies. `luns`: WWIDs by name.
    """

    node: str
    components: dict[str, str]
    luns: dict[str, str]
    possible: tuple[Possible, ...]
    faults: tuple[Applied, ...]


class Break(Struct, frozen=True, forbid_unknown_fields=True):
    """A fault to begin."""

    component: str
    fault: str = "break"
    value: str = ""


class Repair(Struct, frozen=True, forbid_unknown_fields=True):
    """A fault to end. Without `value`, any value matches; without `component`, all faults end."""

    component: str | None = None
    fault: str = "break"
    value: str = ""


class Once(Struct, frozen=True, forbid_unknown_fields=True):
    """The secret of a one-time link."""

    secret: str


class Link:
    """A link that signs a browser in once. `token`: the secret of the token whose session begins."""

    def __init__(self) -> None:
        self.token = ""
        self.secret = new_secret()

    def use(self, secret: str) -> str:
        """Return the token's hash, and invalidate the link. Raises Unauthorized."""
        if not (self.secret and hmac.compare_digest(secret.encode(), self.secret.encode())):
            raise Unauthorized("the link works only once; sign in with the token that `pathfleet demo` printed")
        self.secret = ""
        return digest(self.token)


_POSSIBLE = tuple(Possible(name, fault.help, fault.applies_to, fault.value) for name, fault in FAULTS.items())


def operations(control: Control, san: San, link: Link) -> tuple[Operation, ...]:
    """Return the operations for a lab, its `control` and its one-time `link`."""

    def done(call: Call, question: Question) -> Lab:
        try:
            answer = control.do(question)
        except SettingsError as error:
            raise BadRequest({"fault": str(error)}) from error
        luns = {lun.name: lun.wwid for lun in san.topology.luns}
        components = {**answer.components, **dict.fromkeys(luns, "lun")}
        return Lab(call.service.node, components, luns, _POSSIBLE, answer.faults)

    @operation("GET", "/lab", needs=Role.ADMIN, summary="Return the components and faults of the lab", tag="lab")
    async def show(call: Call) -> Lab:
        return done(call, Question("show"))

    @operation("POST", "/lab/break", needs=Role.ADMIN, summary="Begin a fault", tag="lab")
    async def break_(call: Call, body: Break) -> Lab:
        if (body.fault, body.component) == ("break", call.service.node):
            raise Busy(f"{body.component} serves this request and cannot repair itself; use another host")
        return done(call, Question("break", body.component, body.fault, body.value))

    @operation("POST", "/lab/mend", needs=Role.ADMIN, summary="End a fault or all faults", tag="lab")
    async def repair(call: Call, body: Repair) -> Lab:
        if body.component is None:
            return done(call, Question("repair-all"))
        return done(call, Question("repair", body.component, body.fault, body.value))

    @operation("POST", "/lab/session", needs=None, summary="Sign in with the one-time link", tag="lab")
    async def sign_in(call: Call, body: Once) -> JSONResponse:
        id_, _ = call.service.sessions.begin(link.use(body.secret))
        return with_cookie(call, JSONResponse(envelope(None)), id_)

    return (show, break_, repair, sign_in)
