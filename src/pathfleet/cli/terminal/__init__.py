"""What all commands share: arguments, questions, tables, interruptions and crashes."""
