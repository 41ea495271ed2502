"""The token with which a node joins an etcd cluster. It is secret because it contains the node's key."""

from __future__ import annotations

import base64
import re
from typing import Final, Self

import msgspec
from msgspec import Struct

from pathfleet.errors import SettingsError

_LIMIT: Final = 64 * 1024
#: The member id of a node without an etcd of its own. etcd never assigns it.
CLIENT: Final = "0"


class Token(Struct, frozen=True):
    """The member id of one node, the cluster's endpoints, and the certificates as PEM. `expires`: epoch seconds."""

    node: str
    address: str
    ident: str
    endpoints: tuple[str, ...]
    expires: int
    authority: str
    certificate: str
    key: str

    def text(self) -> str:
        """Return the token as one line."""
        return base64.urlsafe_b64encode(msgspec.json.encode(self)).decode().rstrip("=")

    @classmethod
    def parse(cls, text: str) -> Self:
        """Return the token in a line. Raises SettingsError without the text, which is secret."""
        line = text.strip()[:_LIMIT]
        try:
            content = base64.b64decode(line + "=" * (-len(line) % 4), altchars=b"-_", validate=True)
            token = msgspec.json.decode(content, type=cls)
            if not re.fullmatch(r"[0-9]{1,20}", token.ident) or not token.endpoints:
                raise ValueError  # noqa: TRY301
        except (ValueError, msgspec.MsgspecError) as error:
            raise SettingsError(
                "the token is incomplete; copy the whole line that `pathfleet cluster token` printed"
            ) from error
        return token
