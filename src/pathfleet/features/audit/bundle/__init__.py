"""A capture as a value: how it is put together, anonymized and saved."""
