"""`pathfleet report`."""
