"""Users, rights, secrets and hostile input."""
