"""The guests of Proxmox VE by their configurations, which also has the stopped ones."""
