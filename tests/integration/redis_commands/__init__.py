"""Redis' commands through the proxy, and the command table against a real server."""
