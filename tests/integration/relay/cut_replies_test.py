"""A backend's connection ends in the middle of a large reply to a split read. The read is retried,
and the client sees nothing of the first attempt."""

import socket

import harness
from harness import connect
from harness.resp import Resp
from harness.tcp import TcpRelay

VALUE = b"v" * 500_000


class Cutter(TcpRelay):
    """Cuts the first large reply off."""

    shutdown = socket.SHUT_WR
    piece_size = 16384
    has_cut = False

    def replies(self, pieces, number):
        carried = 0
        for data in pieces:
            yield data
            carried += len(data)
            if carried > len(VALUE) / 2 and not self.has_cut:
                self.has_cut = True
                return


class CutReplies(harness.Test):
    def pool(self, protocol, servers):
        """Returns the proxy, a key behind the cutting address, and a key of the other server."""
        self.cutter = Cutter(self, servers[0].address)
        addresses = [self.cutter.address, servers[1].address]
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
        self.assertTrue(self.cutter.has_cut)

    def test_a_memcached_get_of_several_keys(self):
        proxy, key, other = self.pool("memcached", [self.memcached(), self.memcached()])
        with connect(proxy.address()) as client, client.makefile("rb") as replies:
            client.sendall(b"get %s %s\r\n" % (key, other))
            self.assertEqual(replies.readline(), b"END\r\n")
            client.sendall(b"set %s 0 0 %d\r\n%s\r\n" % (key, len(VALUE), VALUE))
            self.assertEqual(replies.readline(), b"STORED\r\n")
            client.sendall(b"get %s %s\r\nquit\r\n" % (key, other))
            reply = replies.read()
        self.assertTrue(reply == b"VALUE %s 0 %d\r\n%s\r\nEND\r\n" % (key, len(VALUE), VALUE), reply[:100])
        self.assertTrue(self.cutter.has_cut)


if __name__ == "__main__":
    harness.main()
