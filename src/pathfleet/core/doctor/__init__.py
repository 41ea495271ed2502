"""Run the rules, and decide what their matches mean for LUNs and users. Mutes and acceptances are here too."""
