"""The volume commands: list, allocate, activate and remove the volumes of a shared LVM storage."""
