"""The rules that apply while a member has release 0.6 or older. They are frozen, because those nodes share them."""
