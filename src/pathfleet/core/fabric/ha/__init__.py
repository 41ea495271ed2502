"""Where the HA manager of Proxmox VE may move guests."""
