"""Talk to multipathd, write its files, and read the kernel's maps and uevents."""
