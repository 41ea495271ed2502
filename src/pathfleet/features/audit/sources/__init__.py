"""Open what an audit is given: files, archives, support reports, hosts over ssh, and this node."""
