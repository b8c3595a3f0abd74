"""A proxy goes on with its work while its log, its files or its DNS are stuck, or its host is overloaded."""

import contextlib
import fcntl
import http.client
import os
import select
import signal
import time

from harness import HOST, TIME_FACTOR, Quorate, free_port, main, slow, wait_until
from harness.resp import Resp
from harness.shards import ShardsTest


class OwnProblems(ShardsTest):
    @slow
    def test_a_log_that_nobody_reads_blocks_nothing_and_dropped_lines_are_counted(self):
        pipe = self.path("pipe")
        os.mkfifo(pipe)
        reader = os.open(pipe, os.O_RDONLY | os.O_NONBLOCK)
        self.addCleanup(os.close, reader)
        fcntl.fcntl(reader, fcntl.F_SETPIPE_SZ, 4096)
        config = self.config({"p": {"backends": [self.redis().address]}})
        proxy = Quorate(config, self.path("ready"), pipe, self.env)
        self.children.append(proxy)
        proxy.log_path = os.devnull
        proxy.wait_for_start()

        # Each refused reload logs the unknown keys. Together they exceed the queue.
        with open(config, "a") as file:
            file.writelines(f"{'x' * 500}{number} = 1\n" for number in range(20))

        def refuse_reloads(count):
            for _ in range(count):
                with contextlib.closing(http.client.HTTPConnection(proxy.admin, timeout=30 * TIME_FACTOR)) as admin:
                    admin.request("POST", "/api/v1/reload", headers={"Authorization": f"Bearer {proxy.token()}"})
                    self.assertIn(b"xxx", admin.getresponse().read())

        refuse_reloads(150)
        seen = bytearray()

        def reports_the_loss():
            proxy.signal(signal.SIGHUP)
            try:
                while part := os.read(reader, 65536):
                    seen.extend(part)
            except BlockingIOError:
                pass
            return b'event="log lines dropped" lines=' in seen

        fcntl.fcntl(reader, fcntl.F_SETPIPE_SZ, 1 << 20)
        wait_until(reports_the_loss, "the count of the dropped lines")

        refuse_reloads(120)
        proxy.signal(signal.SIGHUP)
        self.assertEqual(proxy.end(), 0)  # the pipe is full again

    @slow
    def test_a_reload_that_waits_for_a_file_blocks_nothing(self):
        proxy = self.quorate({"p": {"backends": [self.redis().address]}})
        with open(proxy.config, "rb") as file:
            text = file.read()
        os.remove(proxy.config)
        os.mkfifo(proxy.config)

        def block_a_reload():
            writer = open(proxy.config, "r+b", buffering=0)
            self.addCleanup(writer.close)
            writer.write(text)
            proxy.signal(signal.SIGHUP)
            wait_until(lambda: not select.select([writer], [], [], 0)[0], "the read to begin")
            self.assertEqual(proxy.get("/metrics")[0], 200)
            return writer

        block_a_reload().close()
        wait_until(lambda: proxy.events("reloaded"), "the reload to end")
        block_a_reload()
        self.assertIn("still waits for", proxy.reload().stderr)
        self.assertEqual(proxy.end(), 0)

    def test_a_reload_that_waits_for_the_name_of_a_new_listener_blocks_nothing(self):
        self.preload("fake_dns", FAKE_DNS_FILE=self.path("hosts"))
        os.mkfifo(self.path("hosts"))
        (member,) = self.found("a", {"backends": [self.redis().address]})
        port = free_port()
        member.pools["p"]["listen"] = f"proxy.invalid:{port}"
        member.write_config()
        member.proxy.signal(signal.SIGHUP)
        with open(self.path("hosts"), "w") as answer:  # returns when the lookup has begun
            self.assertEqual(member.get("/metrics")[0], 200)
            answer.write(HOST)
        wait_until(lambda: member.proxy.events("reloaded"), "the reload to end")
        with Resp(f"{HOST}:{port}") as client:
            self.assertEqual(client.ask("SET", "k", "v"), b"OK")

    @slow
    def test_a_switchover_and_a_failover_use_the_last_good_addresses_while_dns_does_not_answer(self):
        self.preload("fake_dns", FAKE_DNS_FILE=self.write("hosts", HOST))
        servers = [self.shard_server(program=self.with_fake_dns()) for _ in range(2)]
        for number, server in enumerate(servers):
            server.address = f"s{number}.invalid:{server.port}"
        (member,) = self.found_with_shards([servers])

        def ask(*words):
            try:
                with Resp(member.proxy.address()) as client:
                    return client.ask(*words)
            except EOFError:
                return None

        wait_until(lambda: ask("SET", "before", "v") == b"OK", "a write")
        primary = self.primary_of(member, servers)
        with Resp(f"{HOST}:{next(one.port for one in servers if one is not primary)}") as replica:
            # With a name, the replica would hang in its own lookup.
            self.assertEqual(replica.ask("ROLE")[1], HOST.encode())
        os.replace(self.write("hosts.new", "silent"), self.path("hosts"))
        self.ok(member.cli("backend", "drain", primary.address, "--yes"))
        self.ok(member.cli("backend", "ready", primary.address))
        self.wait_for_copies(member, [servers])
        self.assertNotIn('"ejected"', member.get("/api/v1/timeline")[1])
        self.primary_of(member, servers).kill()
        wait_until(lambda: ask("SET", "after", "v") == b"OK", "a write at the new primary")
        self.assertEqual(ask("GET", "before"), b"v")

    @slow
    def test_a_proxy_that_starts_without_dns_names_that_cause(self):
        for answer in "silent", "":
            self.preload("fake_dns", FAKE_DNS_FILE=self.write("hosts", answer))
            proxy = self.quorate({"p": {"backends": ["s.invalid:6379"]}}, ready=False)
            wait_until(lambda: "repair DNS" in proxy.get("/api/v1/status")[1], "the hint")

    @slow
    def test_a_starved_voter_says_so_and_ejects_no_server_that_starves_with_it(self):
        server = self.redis()
        (member,) = self.found("a", {"backends": [server.address, self.redis().address]})
        self.check_starved(member.proxy, server)

    @slow
    def test_a_starved_proxy_without_a_cluster_does_the_same(self):
        server = self.redis()
        self.check_starved(self.quorate({"p": {"backends": [server.address, self.redis().address]}}), server)

    def check_starved(self, proxy, server):
        def starve():
            proxy.freeze()
            time.sleep(0.2)
            proxy.thaw()
            time.sleep(0.03)

        for _ in range(12):
            starve()
        wait_until(lambda: starve() or "this host is overloaded" in proxy.get("/api/v1/status")[1], "the incident")

        # Four failed probes would eject a server on a quiet host. This proxy needs many more.
        server.kill()
        for _ in range(6):
            starve()
        proxy.freeze()
        server.start()
        proxy.thaw()
        self.assertNotIn('"ejected"', proxy.get("/api/v1/timeline")[1])
        server.kill()
        wait_until(lambda: proxy.backend_state(server.address) == "ejected", "a dead server to be ejected", 40)

    def with_fake_dns(self):
        """Returns a script that runs a Redis server, which can then resolve its primary's name."""
        script = self.write(
            "redis",
            f"#!/bin/sh\nLD_PRELOAD={self.env['LD_PRELOAD']} "
            f"FAKE_DNS_FILE={self.path('hosts')} exec redis-server \"$@\"\n",
        )
        os.chmod(script, 0o700)
        return script


if __name__ == "__main__":
    main()
