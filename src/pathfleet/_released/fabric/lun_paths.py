"""The released names of `core.fabric.lun_paths`."""

from pathfleet.core._fabric.answers.lun_paths import LunPath, paths_of

__all__ = ["LunPath", "paths_of"]
