"""What lies on LUNs: LVM, ZFS and file systems."""
