"""Judge captures together, as a live cluster would."""
