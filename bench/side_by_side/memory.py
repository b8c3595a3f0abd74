"""Measures a proxy's memory per client connection, with 10,000 connections.

The figure is the growth of the proxy's private pages (Private_Dirty of smaps_rollup) per
connection. Kernel socket memory is equal for all proxies and is not counted. Connections are
measured while idle: unused, after one GET each (a few hundred at a time), and after a burst (all at
once).
"""
import selectors
import socket

from loads import fill, key_name
from peers import Server, start_proxy
from private_memory import settled_private_bytes

CONNECTIONS = 10000
AT_A_TIME = 250
PEERS = ("nutcracker", "quorate")
TARGETS = {"unused": 700, "after one GET": 1331}


def _ask_all(connections):
    """Sends one GET on every connection at once, and waits for all replies."""
    key = key_name(0)
    request = b"*2\r\n$3\r\nGET\r\n$%d\r\n%b\r\n" % (len(key), key)
    expected = len(b"$100\r\n") + 100 + 2
    waiting = selectors.DefaultSelector()
    for connection in connections:
        connection.sendall(request)
        waiting.register(connection, selectors.EVENT_READ, [0])
    left = len(connections)
    while left > 0:
        ready = waiting.select(timeout=30)
        if not ready:
            raise SystemExit("replies are missing")
        for entry, _ in ready:
            received = entry.fileobj.recv(4096)
            if not received:
                raise SystemExit("a client connection was closed")
            entry.data[0] += len(received)
            if entry.data[0] == expected:
                waiting.unregister(entry.fileobj)
                left -= 1
    waiting.close()


def measure(folder, placement, program, connections=CONNECTIONS):
    """Returns peer -> figure -> bytes per connection."""
    server = Server(folder, "redis", 0)
    fill(server, "redis", 1, 100)
    result = {}
    for peer in PEERS:
        proxy = start_proxy(peer, folder, "redis", [server], program)
        placement.pin_proxy(proxy.child)
        with socket.create_connection(("127.0.0.1", proxy.port)) as first:
            _ask_all([first])
            empty = settled_private_bytes(proxy.child)
            clients = [socket.create_connection(("127.0.0.1", proxy.port)) for _ in range(connections)]
            figures = {"unused": settled_private_bytes(proxy.child)}
            _ask_all(clients[-1:])  # proves that the last connection was accepted
            for begin in range(0, connections, AT_A_TIME):
                _ask_all(clients[begin : begin + AT_A_TIME])
            figures["after one GET"] = settled_private_bytes(proxy.child)
            _ask_all(clients)
            figures["after a burst"] = settled_private_bytes(proxy.child)
            for client in clients:
                client.close()
        result[peer] = {name: (value - empty) / connections for name, value in figures.items()}
        proxy.child.stop()
    server.child.stop()
    return result
