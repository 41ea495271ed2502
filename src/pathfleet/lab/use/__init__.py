"""The guests, programs and storage plug-ins that use simulated LUNs."""
