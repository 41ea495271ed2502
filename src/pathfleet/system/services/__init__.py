"""Talk to the other services of this node: systemd, etcd, the executor and those of Proxmox VE."""
