"""The report of an audit as one HTML file that loads nothing."""

from __future__ import annotations

import base64
import hashlib
from typing import Final

import msgspec

from pathfleet import web
from pathfleet.errors import PathfleetError
from pathfleet.features.audit.audit import Audit

START: Final = "<!doctype html>\n<!-- pathfleet audit -->\n"


def page(audit: Audit) -> str:
    """Return the report. Raises PathfleetError."""
    try:
        script, style = ((web.STATIC / "report" / name).read_text("utf-8") for name in ("report.js", "report.css"))
    except OSError as error:
        raise PathfleetError("this installation has no web UI; build it with `uv sync`") from error
    script = script.replace("</script", r"<\/script").replace("<!--", r"\x3c!--")
    data = msgspec.json.encode(audit).decode().replace("<", r"\u003c")
    digest = base64.b64encode(hashlib.sha256(script.encode()).digest()).decode()
    policy = f"default-src 'none'; script-src 'sha256-{digest}'; style-src 'unsafe-inline'; base-uri 'none'"
    return f"""{START}<html lang="en" data-theme="light">
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="{policy}">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>SAN audit: {audit.result}</title>
<style>{style}</style>
<body>
<noscript>This report needs JavaScript. Its result is: {audit.result}.</noscript>
<script type="application/json" id="audit">{data}</script>
<script>{script}</script>
</html>
"""
