"""What holds for all values in the store, whatever their subject."""
