"""Find the subject of a mute by the name that an admin types."""

from __future__ import annotations

from pathfleet.core.doctor.findings import Examined
from pathfleet.core.doctor.mutes import is_of_luns
from pathfleet.core.doctor.problems.examined import code_of
from pathfleet.core.fabric.answers.lookup import label_hint
from pathfleet.core.text import typed_names
from pathfleet.errors import BadRequest


def meant(text: str, code: str, examined: Examined) -> tuple[str, str | None]:
    """Return the subject as findings spell it, with a warning if it is doubtful. Raises BadRequest.

    An unknown subject stays, because it can appear later.
    """
    luns = {(wwid, each.name_of(wwid)) for each in examined.columns.values() for wwid in (*each.maps, *each.had)}
    luns |= {(wwid, of.get("alias")) for wwid, of in examined.configuration.wwids.items()}
    luns |= examined.notes.lun_names.items()
    storages = () if is_of_luns(code) else examined.storages.storages
    if text in storages:
        same = sorted(wwid for wwid, name in luns if name == text)
        return text, f"{text} stands for the storage; to mute the LUN, enter {same[0]}" if same else None
    names = dict.fromkeys(("cluster", *examined.columns, *examined.damaged, *storages))
    names |= {cause.id: cause.name if code_of(cause) == code else None for cause in examined.causes}
    found = typed_names.parts(text, names) or typed_names.parts(typed_names.node(text, examined.columns), names)
    if len(found) == 1:
        return found[0], None
    wwid = typed_names.lun(text, luns, parameter="subject")
    if any(wwid == each for each, _ in luns):
        return wwid, None
    if hint := label_hint(text, examined.labels):
        raise BadRequest({"subject": f"cannot mute {text!r}{hint}"})
    hint = typed_names.hint(text, names) or typed_names.lun_hint(text, luns)
    return text, f"the cluster has no node, LUN, storage or cause {text!r} now{hint}"
