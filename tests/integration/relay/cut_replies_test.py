"""A backend's connection ends in the middle of a large reply to a split read. The read is retried,
and the client sees nothing of the first attempt."""

import contextlib
import socket
import threading

import harness
from harness import HOST, connect, free_port
from harness.resp import Resp

VALUE = b"v" * 500_000


class CutReplies(harness.Test):
    def cutting(self, server):
        """Returns an address that leads to `server`. The first large reply is cut off there."""
        listener = socket.create_server((HOST, free_port()))
        self.addCleanup(listener.close)
        self.was_cut = False

        def carry(source, target, cuts):
            carried = 0
            with contextlib.suppress(OSError):
                while data := source.recv(16384):
                    target.sendall(data)
                    carried += len(data)
                    if cuts and carried > len(VALUE) / 2 and not self.was_cut:
                        self.was_cut = True
                        break
                target.shutdown(socket.SHUT_WR)

        def accept():
            with contextlib.suppress(OSError):
                while True:
                    near, far = listener.accept()[0], connect(server.address)
                    for way in ((near, far, False), (far, near, True)):
                        threading.Thread(target=carry, args=way, daemon=True).start()

        threading.Thread(target=accept, daemon=True).start()
        return "%s:%d" % listener.getsockname()

    def pool(self, protocol, servers):
        """Returns the proxy, a key behind the cutting address, and a key of the other server."""
        addresses = [self.cutting(servers[0]), servers[1].address]
        proxy = self.quorate({"p": {"protocol": protocol, "backends": addresses}})
        owners = self.owners(proxy, [f"k{i}" for i in range(100)])
        keys = {address: key.encode() for key, address in owners.items()}
        return proxy, keys[addresses[0]], keys[addresses[1]]

    def test_mget(self):
        proxy, key, other = self.pool("redis", [self.redis(), self.redis()])
        with Resp(proxy.address()) as client:
            self.assertEqual(client.ask("SET", key, VALUE), b"OK")
            client.ask("MGET", b"{%s}absent" % key, other)
            reply = client.ask("MGET", key, other)
        self.assertTrue(reply == [VALUE, None], repr(reply)[:100])
        self.assertTrue(self.was_cut)

    def test_a_memcached_get_of_several_keys(self):
        proxy, key, other = self.pool("memcached", [self.memcached(), self.memcached()])
        with connect(proxy.address()) as client, client.makefile("rb") as replies:
            client.sendall(b"get %s %s\r\n" % (key, other))
            self.assertEqual(replies.readline(), b"END\r\n")
            client.sendall(b"set %s 0 0 %d\r\n%s\r\n" % (key, len(VALUE), VALUE))
            self.assertEqual(replies.readline(), b"STORED\r\n")
            client.sendall(b"get %s %s\r\nquit\r\n" % (key, other))
            reply = replies.read()
        self.assertTrue(reply == b"VALUE %s 0 %d\r\n%s\r\nEND\r\n" % (key, len(VALUE), VALUE),
                        reply[:100])
        self.assertTrue(self.was_cut)


if __name__ == "__main__":
    harness.main()
