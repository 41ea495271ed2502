"""What the history keeps of changes and problems, and how it reads them back as faults."""
