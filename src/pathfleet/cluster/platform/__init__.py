"""What Proxmox VE adds to pathfleet, or takes over from it."""
