"""The released names of `core.fabric.lookup`."""

from pathfleet.core._fabric.answers.lookup import by_label, find, find_lun, find_shown, label_hint, refuse_label

__all__ = ["by_label", "find", "find_lun", "find_shown", "label_hint", "refuse_label"]
