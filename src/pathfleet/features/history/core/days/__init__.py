"""One row a day with the figures of each LUN and port, and the trends that follow from the rows."""
