"""The PROXY protocol from listed addresses, and the limit on wrong passwords. haproxy_test.py has a real HAProxy."""

import json
import socket
import ssl
import struct

from harness import HOST, free_port, main, wait_until
from harness.certificates import Authority
from harness.upgrades import UpgradeTest, upgrade

BALANCER = "127.0.0.2"
SIGNATURE = b"\r\n\r\n\0\r\nQUIT\n"


def version_1(ip, port=4711):
    return f"PROXY TCP4 {ip} 10.0.0.1 {port} 6379\r\n".encode()


def version_2(ip, port=4711, extensions=b""):
    family, code = (socket.AF_INET6, 0x21) if ":" in ip else (socket.AF_INET, 0x11)
    body = socket.inet_pton(family, ip) * 2 + struct.pack(">HH", port, 6379) + extensions
    return SIGNATURE + struct.pack(">BBH", 0x21, code, len(body)) + body


class ProxyProtocol(UpgradeTest):
    def serve(self, top=None, tls=None, **pool):
        self.proxy = self.quorate(
            {
                "p": {
                    "backends": pool.pop("backends", None) or [self.redis().address],
                    "proxy_protocol_from": [BALANCER + "/32"],
                    **pool,
                }
            },
            workers=1,
            top=top or {},
            tls=tls,
        )

    def connect(self, first=b"", source=BALANCER):
        connection = socket.create_connection(self.proxy.host_and_port(), 30, (source, 0))
        self.addCleanup(connection.close)
        connection.sendall(first)
        return connection

    @staticmethod
    def ask(connection, line=b""):
        connection.sendall(line)
        return connection.recv(4096)

    def test_the_address_of_the_header_is_the_clients_also_after_an_upgrade(self):
        self.serve(slowlog_log_slower_than="0s")
        clients = {
            b"192.0.2.7:4711": version_1("192.0.2.7"),
            b"192.0.2.8:4711": version_2("192.0.2.8", extensions=bytes(60_000)),
            b"[2001:db8::7]:4711": version_2("2001:db8::7"),
            b"[::9]:1": b"PROXY TCP6 ::9 ::1 1 2\r\n",
        }
        clients = {address: self.connect(header + b"PING\r\n") for address, header in clients.items()}
        for header in (b"PROXY UNKNOWN\r\n", SIGNATURE + b"\x20\0\0\0"):
            connection = self.connect(header + b"PING\r\n")
            clients[f"{BALANCER}:{connection.getsockname()[1]}".encode()] = connection
        for connection in clients.values():
            self.assertEqual(self.ask(connection), b"+PONG\r\n")
        upgrade(self, self.proxy).old.wait(30)
        for address, connection in clients.items():
            self.assertIn(b" addr=%s " % address, self.ask(connection, b"CLIENT INFO\r\n"))
        self.assertEqual(self.ask(clients[b"192.0.2.7:4711"], b"FLUSHALL\r\n"), b"+OK\r\n")
        self.assertIn(
            "from=192.0.2.7:4711", wait_until(lambda: self.proxy.events("client's command"), "the audit log")[0]
        )
        entries = json.loads(self.proxy.get("/api/v1/slowlog", self.proxy.token())[1])["entries"]
        self.assertEqual(
            [one["client"]["address"] for one in entries if one["command"] == "flushall"], ["192.0.2.7:4711"]
        )

    def test_a_client_on_the_machine_of_a_remote_balancer_has_the_address_of_that_machine(self):
        with socket.socket(type=socket.SOCK_DGRAM) as probe:
            if probe.connect_ex(("198.51.100.1", 9)) != 0:  # sends nothing
                self.skipTest("needs a network address other than loopback")
            machine = probe.getsockname()[0]
        self.serve(proxy_protocol_from=[machine, BALANCER])
        for source, named, shown in [
            (machine, "127.0.0.1", machine),
            (machine, "::1", machine),
            (machine, "::ffff:127.0.0.1", machine),
            (machine, "198.51.100.7", "198.51.100.7"),
            (BALANCER, "127.0.0.9", "127.0.0.9"),
        ]:
            self.assertIn(
                f" addr={shown}:".encode(), self.ask(self.connect(version_2(named) + b"CLIENT INFO\r\n", source))
            )

    def test_only_a_listed_address_may_send_a_header_and_it_must(self):
        self.serve(top={"handshake_timeout": "300ms"})
        stranger = self.connect(version_1("192.0.2.7"), source=HOST)
        self.assertIn(b"unknown command", self.ask(stranger))
        self.assertIn(f" addr={HOST}:".encode(), self.ask(stranger, b"CLIENT INFO\r\n"))
        wrong = [
            b"PING\r\n",
            b"PROXY TCP4 " + b"1" * 96,
            version_1("192.0.2.256"),
            version_1("192.0.2.7", 65536),
            SIGNATURE + b"\x21\x11\0\0",
        ]
        for first in wrong:
            self.assertIn(b"no valid PROXY protocol header", self.ask(self.connect(first)))
        silent = self.connect(b"PROXY TCP4")
        self.assertIn(b"within handshake_timeout", self.ask(silent))
        self.assertEqual(self.ask(silent), b"")
        self.assertEqual(self.proxy.metric("quorate_clients_refused_total"), len(wrong) + 1)

    def test_silent_connections_keep_nobody_out(self):
        self.serve(top={"max_handshakes": 4, "handshake_timeout": "1h"})
        silent = [self.connect() for _ in range(20)]
        self.assertEqual(self.ask(self.connect(version_1("192.0.2.7") + b"PING\r\n")), b"+PONG\r\n")
        self.assertIn(b"too many connections", self.ask(silent[0]))

    def test_the_header_comes_before_tls_in_the_same_packet(self):
        authority = Authority(self.folder)
        self.serve(
            tls={"site": authority.issue().profile()}, listen=[{"address": f"{HOST}:{free_port()}", "tls": "site"}]
        )
        connection, incoming, outgoing = self.connect(), ssl.MemoryBIO(), ssl.MemoryBIO()
        tls = authority.client().wrap_bio(incoming, outgoing, server_hostname="localhost")
        outgoing.write(version_2("192.0.2.7"))

        def complete(step):
            while True:
                try:
                    return step()
                except ssl.SSLWantReadError:
                    incoming.write(self.ask(connection, outgoing.read()) or b"closed")

        complete(tls.do_handshake)
        tls.write(b"CLIENT INFO\r\n")
        self.assertIn(b" addr=192.0.2.7:4711 ", complete(tls.read))

    def test_memcached_takes_the_header_too(self):
        self.serve(protocol="memcached", backends=[self.memcached().address])
        self.assertEqual(self.ask(self.connect(version_2("192.0.2.7") + b"flush_all\r\n")), b"OK\r\n")
        self.assertIn(
            "from=192.0.2.7:4711", wait_until(lambda: self.proxy.events("client's command"), "the audit log")[0]
        )
        self.assertTrue(self.ask(self.connect(b"get k\r\n")).startswith(b"SERVER_ERROR"))

    def guess(self, count):
        guessers = [self.connect(version_1("192.0.2.66") + b"AUTH wrong%d\r\n" % number) for number in range(count)]
        wait_until(lambda: self.proxy.metric("quorate_clients") == count, "the guessers")
        return guessers

    def test_guesses_delay_only_their_own_address_at_the_rate_of_the_setting(self):
        self.serve(password="right", wrong_password_rate=1)
        self.guess(60)
        for _ in range(20):
            self.assertEqual(self.ask(self.connect(version_1("192.0.2.7") + b"AUTH right\r\n")), b"+OK\r\n")
        self.assertLess(self.proxy.metric("quorate_auth_failures_total"), 14)  # a login waits for at most 10 s

    def test_a_rate_of_zero_delays_no_guess(self):
        self.serve(password="right", wrong_password_rate=0)
        for guesser in self.guess(200):
            self.assertIn(b"WRONGPASS", self.ask(guesser))


if __name__ == "__main__":
    main()
