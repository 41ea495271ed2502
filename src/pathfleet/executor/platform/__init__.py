"""Change the configuration of Proxmox VE, and write to pmxcfs for the agent."""
