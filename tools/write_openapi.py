"""Write ui/openapi.json, the source of the web UI's types. Run this after a change of an API operation."""

from __future__ import annotations

from pathlib import Path

import msgspec

from pathfleet.api.server import openapi
from pathfleet.routes import OPERATIONS

if __name__ == "__main__":
    document = msgspec.json.encode(openapi.document(OPERATIONS))
    Path(__file__).parents[1].joinpath("ui", "openapi.json").write_bytes(
        msgspec.json.format(document, indent=1) + b"\n"
    )
