"""The store in pmxcfs, the cluster file system of Proxmox VE."""
