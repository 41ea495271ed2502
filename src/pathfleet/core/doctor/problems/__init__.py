"""The values of which problems are made: the input of rules, reasons, remedies and the record of a problem."""
