"""The operations that list, mute and accept problems."""
