"""Turn existing multipath files into a cluster configuration, and that into one for Proxmox VE."""
