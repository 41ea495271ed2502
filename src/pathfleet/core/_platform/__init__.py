"""The rules of Proxmox VE: the names that it accepts, and where its HA manager may move guests."""
