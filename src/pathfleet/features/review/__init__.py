"""`pathfleet report`: the report on the SAN for a time range, and the case for a vendor."""
