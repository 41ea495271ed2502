"""The rules about current failures. The doctor lists them before all others."""
