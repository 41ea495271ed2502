"""The shutdown and the boot of this node, and steps of its clock."""
