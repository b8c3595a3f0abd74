"""A proxy goes on with its work while its log or its DNS is stuck, or its host is overloaded."""

import fcntl
import os
import signal
import time

from harness import HOST, QUORATE, Quorate, main, wait_until
from resp import Resp
from shards import ShardsTest


class OwnTroubles(ShardsTest):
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
        for _ in range(150):
            proxy.signal(signal.SIGHUP)
            self.assertEqual(proxy.get("/metrics")[0], 200)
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

        for _ in range(60):
            proxy.signal(signal.SIGHUP)
            proxy.get("/metrics")
        self.assertEqual(proxy.end(), 0)  # the pipe is full again

    def test_a_failover_uses_the_last_good_addresses_while_dns_does_not_answer(self):
        self.env.update(LD_PRELOAD=os.path.join(os.path.dirname(QUORATE), "libfake_dns.so"),
                        FAKE_DNS_FILE=self.write("hosts", HOST),
                        ASAN_OPTIONS=os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0")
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
        os.replace(self.write("hosts.new", "silent"), self.path("hosts"))
        self.primary_of(member, servers).kill()
        wait_until(lambda: ask("SET", "after", "v") == b"OK", "a write at the new primary")
        self.assertEqual(ask("GET", "before"), b"v")

    def test_a_starved_host_says_so_and_ejects_no_server_that_starves_with_it(self):
        server = self.redis()
        (member,) = self.found("a", {"backends": [server.address, self.redis().address]})

        def starve():
            member.proxy.freeze()
            time.sleep(0.2)
            member.proxy.thaw()
            time.sleep(0.03)
        for _ in range(12):
            starve()
        wait_until(lambda: starve() or "this host is overloaded" in member.cli("status").stdout, "the incident")

        # Four failed probes would eject a server on a quiet host. This voter needs many more.
        server.kill()
        for _ in range(6):
            starve()
        server.start()
        self.assertNotIn('"ejected"', member.get("/api/v1/timeline")[1])
        server.kill()
        wait_until(lambda: member.state(server.address) == "ejected", "a dead server to be ejected", 40)

    def with_fake_dns(self):
        """Returns a script that runs a Redis server, which can then resolve its primary's name."""
        script = self.write("redis", f"#!/bin/sh\nLD_PRELOAD={self.env['LD_PRELOAD']} "
                                     f"FAKE_DNS_FILE={self.path('hosts')} exec redis-server \"$@\"\n")
        os.chmod(script, 0o700)
        return script


if __name__ == "__main__":
    main()
