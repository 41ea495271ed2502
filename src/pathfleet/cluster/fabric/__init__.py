"""Write the notes about the SAN and its maintenance windows to the store."""
