"""TLS to clients, servers, members and operators."""
