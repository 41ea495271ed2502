"""What LUNs and guests lose if parts are taken out."""
