"""Stands in for another proxy on the same machine."""

import socket


def neighbour_of(address):
    """Returns the same port on another loopback address."""
    host, port = address.rsplit(":", 1)
    network, last = host.rsplit(".", 1)
    return f"{network}.{int(last) % 254 + 1}:{port}"


def listener_of_a_proxy(address):
    """Returns a socket with SO_REUSEPORT: the kernel lets another one with that option share it."""
    host, port = address.rsplit(":", 1)
    return socket.create_server((host, int(port)), reuse_port=True)
