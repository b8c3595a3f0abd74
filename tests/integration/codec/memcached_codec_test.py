"""Tests compression and encryption of memcached values against real servers, in the text, meta and
binary protocols."""

import base64
import json
import random
import struct
import threading

import pylibmc
from pymemcache.client.base import Client
from pymemcache.exceptions import MemcacheClientError, MemcacheServerError

import harness
from harness import connect, effort, slow, wait_until
from harness.shards import ShardsTest

MAGIC = b"\xf5QV\x01"
SECRET = b"the-known-plaintext"
POLICIES = {
    "compress_prefixes": ["z:"],
    "encrypt_prefixes": ["s:"],
    "encrypt_keys": [base64.b64encode(bytes(range(32))).decode()],
}
GET, SET, ADD, REPLACE, DELETE, NOOP, GETK, GAT = 0x00, 0x01, 0x02, 0x03, 0x04, 0x0A, 0x0C, 0x1D
GETQ, GETKQ, SETQ, ADDQ, REPLACEQ, GATQ, GATK, GATKQ = 0x09, 0x0D, 0x11, 0x12, 0x13, 0x1E, 0x23, 0x24
HEADER = struct.Struct(">BBHBBHIIQ")


def document(size):
    rows = ({"id": row, "note": SECRET.decode()} for row in range(size // 30 + 1))
    return json.dumps(list(rows)).encode()[:size]


def packet(opcode, key=b"", extras=b"", value=b"", opaque=0):
    body = extras + key + value
    return HEADER.pack(0x80, opcode, len(key), len(extras), 0, 0, len(body), opaque, 0) + body


def store(key, value, verb=b"set", tail=b""):
    return b"%s %s 5 0 %d%s\r\n%s\r\n" % (verb, key, len(value), tail, value)


class Connection:
    """Sends pipelines in one protocol, and returns their replies."""

    def __init__(self, test, address):
        self.socket = connect(address)
        self.file = self.socket.makefile("rb")
        test.addCleanup(self.socket.close)
        test.addCleanup(self.file.close)

    def exchange(self, requests, read):
        # A server does not read while its replies wait.
        sender = threading.Thread(target=self.socket.sendall, args=(requests,))
        sender.start()
        replies = list(iter(read, None))
        sender.join()
        return replies

    def text(self, *requests):
        """Returns each line without its end, and with its data as a further element."""

        def read():
            line = self.file.readline()
            assert line.endswith(b"\r\n"), line
            words = line.split()
            if words[0] not in (b"VALUE", b"VA"):
                return None if words == [b"MN"] else [line[:-2]]
            return [line[:-2], self.file.read(int(words[3 if words[0] == b"VALUE" else 1]) + 2)[:-2]]

        return [part for reply in self.exchange(b"".join(requests) + b"mn\r\n", read) for part in reply]

    def binary(self, *requests):
        """Returns (opcode, status, opaque, cas, extras, key, value) of each reply."""

        def read():
            _, opcode, key, extras, _, status, size, opaque, cas = HEADER.unpack(self.file.read(HEADER.size))
            body = self.file.read(size)
            parts = body[:extras], body[extras : extras + key], body[extras + key :]
            return None if opcode == NOOP else (opcode, status, opaque, cas, *parts)

        return self.exchange(b"".join(requests) + packet(NOOP), read)


class Requests:
    """Draws requests on listed and other keys. None of them is refused."""

    def __init__(self, seed):
        self.random = random.Random(seed)

    def key(self):
        return self.random.choice([b"z:", b"s:", b"p:"]) + b"%d" % self.random.randrange(3)

    def value(self):
        size = self.random.choice([0, 1, 20, 1023, 1024, 3000] * 6 + [70_000, 200_000])
        body = self.random.choice([document(size), self.random.randbytes(size)])
        return self.random.choice([b"", b"", b"", MAGIC, MAGIC + b"\0", MAGIC + b"\1", MAGIC + b"\2"]) + body

    def flags(self, *flags):
        return b"".join(b" " + flag for flag in self.random.sample(flags, self.random.randrange(len(flags) + 1)))

    def text(self):
        key, value, choice = self.key(), self.value(), self.random.choice
        keys = b" ".join(self.key() for _ in range(choice([1, 1, 2, 6])))
        name, is_base64 = choice([(key, b""), (base64.b64encode(key), b" b")])
        return choice(
            [
                store(key, value, choice([b"set", b"set", b"add", b"replace"]), choice([b"", b" noreply"])),
                store(key, value, b"cas", b" %d" % self.random.randrange(1, 200)),
                b"%s %s\r\n" % (choice([b"get", b"gets", b"gat 0", b"gats 9999"]), keys),
                b"ms %s %d%s%s\r\n%s\r\n"
                % (
                    name,
                    len(value),
                    is_base64,
                    self.flags(b"F7", b"T0", b"q", b"k", b"c", b"Oab", choice([b"MS", b"ME", b"MR"])),
                    value,
                ),
                b"mg %s%s%s\r\n" % (name, is_base64, self.flags(b"v", b"s", b"k", b"f", b"c", b"q", b"Os1", b"T0")),
                b"mg %s%s v s\r\n" % (name, is_base64),
                choice([b"delete %s\r\n", b"md %s q\r\n", b"md %s I\r\n", b"touch %s 0\r\n"]) % key,
            ]
        )

    def binary(self):
        choice, opaque = self.random.choice, self.random.getrandbits(32)
        return choice(
            [
                packet(
                    choice([SET, SETQ, ADD, ADDQ, REPLACE, REPLACEQ]),
                    self.key(),
                    struct.pack(">II", opaque, 0),
                    self.value(),
                    opaque,
                ),
                packet(choice([GET, GETQ, GETK, GETKQ]), self.key(), opaque=opaque),
                packet(choice([GAT, GATQ, GATK, GATKQ]), self.key(), bytes(4), opaque=opaque),
                packet(choice([GET, DELETE]), self.key(), opaque=opaque),
            ]
        )


class MemcachedCodec(ShardsTest):
    def start(self, options=(), **settings):
        """Returns connections to a pool of one server, and to that server."""
        self.proxy, (server,) = self.memcached_pool(1, 1, options, **{**POLICIES, **settings})
        return Connection(self, self.proxy.address()), Connection(self, server.address)

    def compare(self, address, has_same_tokens, has_replicas=False):
        """Checks that random requests get the replies of a plain server. The CAS tokens are the same
        only if a single server gets the same requests in the same order."""

        def without_tokens(replies):
            if has_same_tokens:
                return replies
            return [one[:3] + one[4:] for one in replies] if replies and isinstance(replies[0], tuple) else replies

        requests, plain = Requests(36), self.memcached()
        for protocol in ("text", "binary"):
            ours, theirs = (getattr(Connection(self, one), protocol) for one in (address, plain.address))
            for _ in range(effort(35)):
                batch = [getattr(requests, protocol)() for _ in range(8)]
                if protocol == "text" and not has_same_tokens:
                    batch = [
                        one
                        for one in batch
                        if not one.startswith((b"cas", b"gets", b"gats"))
                        and b"c" not in one.partition(b"\r\n")[0].split()
                    ]
                if has_replicas:  # a copy holds the right to recache a stale item for one round trip
                    batch = [one for one in batch if not (one.startswith(b"md ") and one.endswith(b" I\r\n"))]
                got, expected = without_tokens(ours(*batch)), without_tokens(theirs(*batch))
                self.assertTrue(got == expected, [[repr(one)[:70] for one in side] for side in (batch, got, expected)])

    def assert_no_plaintext(self, proxy, *servers):
        """Checks that `servers` get the listed keys, and only in their stored form."""
        proxy.text(store(b"s:doc", document(4000)), store(b"z:doc", document(4000)))
        for server in servers:

            def copies():
                proxy.text(*[b"mg s:doc\r\nmg z:doc\r\n"] * 20)  # reads warm a replica, too
                values = server.text(b"get s:doc z:doc\r\n")[1::2]
                return len(values) == 2 and values

            encrypted, compressed = wait_until(copies, "the server to have both values")
            self.assertEqual((encrypted[:5], len(encrypted), compressed[:5]), (MAGIC + b"\2", 4049, MAGIC + b"\1"))
            self.assertLess(len(compressed), 1000)
            self.assertNotIn(SECRET, b"".join(server.text(b"get s:doc s:0 s:1 s:2\r\n")))

    def test_random_requests_get_the_replies_of_a_plain_server(self):
        proxy, server = self.start()
        self.compare(self.proxy.address(), True)
        self.assert_no_plaintext(proxy, server)

    def test_a_rule_and_several_servers_change_no_reply(self):
        own, other = ([self.memcached().address for _ in range(2)] for _ in range(2))
        proxy = self.quorate(
            {
                "p": {
                    "protocol": "memcached",
                    "backends": own,
                    "rule": [{"prefix": one, "pool": "q"} for one in ("s:", "z:")],
                },
                "q": {
                    "protocol": "memcached",
                    "backends": other,
                    **POLICIES,
                    "compress_prefixes": [],
                    "encrypt_prefixes": [""],
                },
            }
        )
        self.compare(proxy.address(), False)
        Connection(self, proxy.address()).text(store(b"s:0", SECRET))
        stored = [value for one in other for value in Connection(self, one).text(b"get s:0\r\n")[1:2]]
        self.assertEqual([value[:5] for value in stored], [MAGIC + b"\2"])

    @slow
    def test_replicas_change_no_reply_and_get_only_stored_values(self):
        servers = [self.memcached() for _ in range(2)]
        (member,) = self.found_with_shards([servers], "async", protocol="memcached", **POLICIES)
        self.compare(member.proxy.address(), False, has_replicas=True)
        self.assert_no_plaintext(
            *(Connection(self, one) for one in (member.proxy.address(), servers[0].address, servers[1].address))
        )

    def test_a_changed_or_copied_value_gives_an_error(self):
        proxy, server = self.start()
        binary = Connection(self, self.proxy.address())
        for key, value in (b"s:1", SECRET), (b"z:1", document(1100)):
            proxy.text(store(key, value))
            stored = server.text(b"get %s\r\n" % key)[1]
            # Without its header, a value under compress_prefixes is a plain value.
            for at in range(0 if key == b"s:1" else len(MAGIC), len(stored)):
                server.text(store(key, stored[:at] + bytes([stored[at] ^ 0xFF]) + stored[at + 1 :]))
                replies = proxy.text(b"get %s\r\nget p:1 %s\r\nmg %s v\r\nmg %s s q\r\n" % ((key,) * 4))
                self.assertEqual([line[:22] for line in replies], [b"SERVER_ERROR cannot de"] * 4, at)
                self.assertEqual([one[1] for one in binary.binary(packet(GETKQ, key))], [0x84], at)
        proxy.text(store(b"s:1", SECRET))
        server.text(store(b"s:2", server.text(b"get s:1\r\n")[1]))
        self.assertEqual(
            proxy.text(b"get s:2\r\n"),
            [b"SERVER_ERROR cannot decrypt the stored value: it was changed, or copied from another key"],
        )

    def test_an_empty_item_of_the_server_is_a_miss_but_for_the_clients_that_vivify(self):
        proxy, _ = self.start()
        self.assertEqual(
            proxy.text(b"mg s:1 v s N30\r\nmg s:1 s N30\r\nmg s:1 v\r\nmg s:1 v q\r\nget s:1\r\n"),
            [b"VA 0 s0 W", b"", b"HD s0 Z", b"EN", b"END"],
        )
        binary = Connection(self, self.proxy.address())
        for opcode in GET, GETK, GETQ:
            self.assertEqual(
                repr(binary.binary(packet(opcode, b"s:1"))).replace("s:1", "s:2"),
                repr(binary.binary(packet(opcode, b"s:2"))),
            )

    def test_a_set_that_is_too_large_leaves_no_old_value(self):
        proxy, _ = self.start(max_split="4MiB")
        binary = Connection(self, self.proxy.address())
        for size in (1 << 20) - 80, 3 << 20, (4 << 20) - 200, 5 << 20:  # for the server, then for the proxy
            value = bytes(size)
            for request in store(b"s:1", value), b"ms czox %d b q\r\n%s\r\n" % (size, value):
                stored, error, end = proxy.text(store(b"s:1", b"old"), request, b"get s:1\r\n")
                self.assertEqual(
                    (stored, error[:39], end), (b"STORED", b"SERVER_ERROR object too large for cache", b"END")
                )
            self.assertEqual(
                proxy.text(store(b"s:1", b"old"), store(b"s:1", value, tail=b" noreply"), b"get s:1\r\n"),
                [b"STORED", b"END"],
            )
            replies = binary.binary(
                packet(SETQ, b"s:1", bytes(8), b"old"), packet(SETQ, b"s:1", bytes(8), value, 7), packet(GETQ, b"s:1")
            )
            self.assertEqual([one[:3] for one in replies], [(SETQ, 3, 7)])

    def test_large_values_stream_unless_the_codec_needs_them(self):
        proxy, server = self.start(("-I", "4m"), max_split="2MiB")
        binary, value = Connection(self, self.proxy.address()), bytes(3 << 20)
        server.text(store(b"z:1", value), store(b"s:1", value))
        self.assertTrue(proxy.text(store(b"p:1", value), b"get p:1\r\nget z:1\r\nmg z:1 v\r\n").count(value) == 3)
        self.assertTrue(binary.binary(packet(GETK, b"z:1"))[0][-1] == value)
        self.assertEqual(
            proxy.text(b"get s:1\r\n"),
            [b"SERVER_ERROR a reply with values under encrypt_prefixes is too large for max_split"],
        )
        value = random.Random(1).randbytes(1_500_000)
        self.assertTrue(proxy.text(b"ms s:1 %d q\r\n%s\r\nget s:1\r\n" % (len(value), value))[1] == value)
        # The line of this retrieval is larger than one read.
        keys = [b"s:%0100d" % i for i in range(800)]
        self.assertEqual(proxy.text(store(keys[-1], SECRET), b"get %s\r\n" % b" ".join(keys))[2], SECRET)

    def test_pylibmc_and_pymemcache_work_and_go_on_after_a_refusal(self):
        _, server = self.start(users="user default on nopass\nuser app on >pw")
        values = {
            f"{prefix}{i}": one
            for prefix in ("s:", "z:", "p:")
            for i, one in enumerate([b"x", "text é", 42, [1, {"a": None}], document(5000), MAGIC])
        }
        for login in {}, {"binary": True}, {"binary": True, "username": "app", "password": "pw"}:
            client = pylibmc.Client([self.proxy.address()], behaviors={"cas": True, "tcp_nodelay": True}, **login)
            self.assertEqual(client.set_multi(values), [])
            self.assertEqual(client.get_multi([*values, "s:none"]), values)
            _, token = client.gets("s:4")
            self.assertEqual([client.cas("s:4", one, token) for one in ("new", "newer")], [True, False])
            self.assertEqual(client.incr("z:2"), 43)
            for refused in lambda: client.incr("s:2"), lambda: client.append("z:1", "x"):
                self.assertRaises(pylibmc.Error, refused)
                self.assertEqual(client.get_multi(["s:2", "z:1"]), {"s:2": 42, "z:1": "text é"})

        client = Client(self.proxy.host_and_port(), timeout=20 * harness.TIME_FACTOR)
        self.addCleanup(client.close)
        empty = dict.fromkeys(["s:0", "z:0", "p:0"], b"")  # Debian 13's pylibmc aborts when it reads one
        client.set_many(empty)
        self.assertEqual(client.get_many(list(empty)), empty)
        client.set_many({"s:1": SECRET, "z:1": document(5000), "z:2": b"7" + b" " * 2000}, expire=500)
        client.append("s:1", b"x", noreply=True)
        self.assertEqual(client.get_many(["s:1", "z:1"]), {"s:1": SECRET, "z:1": document(5000)})
        self.assertEqual(client.incr("z:2", 1), 8)
        self.assertIn(int(server.text(b"mg s:1 t\r\n")[0][4:]), range(1, 502))
        self.assertRaisesRegex(MemcacheClientError, "encrypt_prefixes", client.decr, "s:1", 1)
        server.text(store(b"s:1", b"forged"))
        self.assertRaisesRegex(MemcacheServerError, "it is not encrypted", client.get, "s:1")


if __name__ == "__main__":
    harness.main()
