"""Read which guests, programs and mounts use the devices of this node."""
