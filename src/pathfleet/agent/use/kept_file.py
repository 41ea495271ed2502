"""A state file that the agent can work without. Its errors are logged, and an unreadable one is left unchanged."""

from __future__ import annotations

import logging
from functools import partial
from pathlib import Path
from typing import Generic, TypeVar

from pathfleet.errors import CannotTell, SettingsError
from pathfleet.system.process.state_file import StateFile, written

log = logging.getLogger(__name__)

T = TypeVar("T")


class KeptFile(Generic[T]):
    """The file `name`.json. `content` is what it has, or `empty` if it is missing or `is_unreadable`."""

    def __init__(self, directory: Path | None, name: str, empty: T) -> None:
        self._name = name
        self._file = StateFile(directory, f"{name}.json", type(empty)) if directory else None
        self.content = empty
        self.is_unreadable = False
        try:
            self.content = (self._file and self._file.read()) or empty
        except SettingsError as error:
            log.warning("%s-unknown error=%s next=repair-or-remove-it-and-restart", name, error)
            self.is_unreadable = True

    async def keep(self, content: T) -> None:
        """Write a content that differs."""
        if self._file is None or self.is_unreadable or content == self.content:
            return
        try:
            await written(partial(self._file.replace, content))
            self.content = content
        except (SettingsError, CannotTell) as error:
            log.warning("%s-not-kept error=%s", self._name, error)
