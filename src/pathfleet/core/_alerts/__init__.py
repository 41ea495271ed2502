"""Which alerts are due, and what their messages say."""
