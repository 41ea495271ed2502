"""Plan, preview, write and record changes of the cluster configuration, and follow their rollout."""
