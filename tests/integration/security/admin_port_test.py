"""What strangers get from the admin port: no names of keys, and only a share of the control thread.
trust_test.py checks Host, Origin and the token."""

import contextlib
import http.client
import json
import os
import re
import socket
import time

import harness
from harness import QUORATE, connect, run, slow


class AdminPortTest(harness.Test):
    def test_one_connection_serves_the_files_of_the_page_and_no_other_files(self):
        proxy, _ = self.redis_pool(1)
        connection = http.client.HTTPConnection(proxy.admin)
        self.addCleanup(connection.close)
        connection.connect()
        first = connection.sock
        for path, status in [
            ("/", 200),
            ("/favicon.ico", 200),
            ("/page/main.js", 200),
            ("/page/", 404),
            ("/page/../../etc/passwd", 404),
            ("/drills/1.html", 404),
            ("/drills/.html", 404),
            ("/drills/", 404),
        ]:
            connection.request("GET", path)
            response = connection.getresponse()
            response.read()
            self.assertEqual((response.status, response.getheader("X-Content-Type-Options")), (status, "nosniff"))
            self.assertRegex(
                response.getheader("Content-Security-Policy"), "default-src 'none'.*frame-ancestors 'none'"
            )
        self.assertIs(connection.sock, first)

    def test_requests_are_read_in_any_pieces_and_one_after_the_other(self):
        proxy, _ = self.redis_pool(1)
        requests = (
            b"GET /livez HTTP/1.1\r\nEmpty:\r\nHost: localhost\r\n\r\n"
            b"POST /api/v1/reload HTTP/1.1\r\nHost: localhost\r\nContent-Length: 3\r\n\r\nGET"
            b"POST /api/v1/reload HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nx\r\n0\r\n\r\n"
            b"GET /page/ HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"
        )
        for size in (len(requests), 7, 1):
            with connect(proxy.admin, 30) as connection:
                connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                for at in range(0, len(requests), size):
                    connection.sendall(requests[at : at + size])
                statuses = re.findall(rb"HTTP/1.1 (\d+)", connection.makefile("rb").read())
            self.assertEqual(statuses, [b"200", b"401", b"401", b"404"], size)

    def test_a_request_that_the_port_does_not_read_ends_its_connection(self):
        proxy, _ = self.redis_pool(1)
        for request in (
            b"GET /livez HTTP/1.1\r\nHost: localhost\r\nConnection: upgrade\r\nUpgrade: h2c\r\n\r\n",
            b"POST /livez HTTP/1.1\r\nContent-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
            b"POST /api/v1/drills HTTP/1.1\r\nLong: " + b"x" * 100_000 + b"\r\n\r\n",  # only its body may be long
        ):
            with connect(proxy.admin, 30) as connection, contextlib.suppress(ConnectionError):
                connection.sendall(request)
                self.assertEqual(connection.recv(12), b"", request[:60])
        self.assertEqual(proxy.get("/livez")[0], 200)

    def test_a_report_names_lost_keys_only_with_the_token(self):
        proxy, _ = self.redis_pool(1)
        token = proxy.token()
        report = {
            "format": 1,
            "number": 7,
            "title": "<script>alert(1)</script>",
            "verdict": "failed",
            "pools": [
                {
                    "name": "p",
                    "writes_lost": [{"count": 1, "keys": ["cart:7"]}],
                    "lines": [{"label": "lost", "text": "failover 1 has lost 1 write; keys: cart:7"}],
                }
            ],
        }
        connection = http.client.HTTPConnection(proxy.admin)
        self.addCleanup(connection.close)
        connection.request("POST", "/api/v1/drills", json.dumps(report), {"Authorization": f"Bearer {token}"})
        self.assertEqual(connection.getresponse().status, 200)
        for path in ("/api/v1/drills/7", "/drills/7.html"):
            status, text = proxy.get(path)
            self.assertEqual((status, "has lost 1 write" in text, "cart:7" in text), (200, True, False), path)
            self.assertEqual(proxy.get(path, token=token)[1].count("cart:7"), 2, path)
            self.assertEqual(proxy.get(path, token="wrong")[0], 401, path)
        self.assertNotIn("<script", proxy.get("/drills/7.html")[1])

        show = [QUORATE, "drill", "show", "7", "--admin", proxy.admin]
        self.assertIn("keys: cart:7", run(*show, env=self.env).stdout)
        stranger = run(*show, env=dict(self.env, XDG_RUNTIME_DIR=self.path("elsewhere"))).stdout
        self.assertEqual(("has lost 1 write" in stranger, "cart:7" in stranger), (True, False))

    @slow
    def test_a_flood_of_costly_pages_leaves_half_of_the_control_thread(self):
        server = self.redis()
        backends = [{"address": server.address, "name": f"server-{i}"} for i in range(300)]
        proxy = self.quorate(
            {"p": {"backends": backends, "on_eject": "rehash", "probe_interval": "60s", "probe_timeout": "60s"}},
            workers=1,
        )

        def control_seconds():
            with open(f"/proc/{proxy.pid}/task/{proxy.pid}/stat") as file:
                fields = file.read().rsplit(") ", 1)[1].split()
            return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

        paths = ["/api/v1/status", "/metrics", "/api/v1/where?pool=p&key=k"] * 6
        began, used = time.monotonic(), control_seconds()
        flood = [connect(proxy.admin, 120) for _ in paths]
        for connection, path in zip(flood, paths):
            self.addCleanup(connection.close)
            connection.sendall(f"GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
        for connection in flood:
            self.assertEqual(connection.recv(12), b"HTTP/1.1 200")
        # A busy machine only makes the share smaller.
        self.assertLess(control_seconds() - used, 0.8 * (time.monotonic() - began) + 0.05)


if __name__ == "__main__":
    harness.main()
