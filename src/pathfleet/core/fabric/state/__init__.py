"""What is known of the SAN at one moment."""
