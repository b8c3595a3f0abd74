"""Tests `quorate backup` and `quorate restore` on pools of every mode."""

import base64
import glob
import hashlib
import itertools
import http.server
import json
import os
import signal
import struct
import subprocess
import threading
import time

import harness
from backup.backups import BINARY, LATER, BackupTest, fill, must, picture
from harness import QUORATE, connect, run, slow, wait_until
from harness.fakes import FakeMemcached, Speaks


def crafted(commands, label=b"quorate-backup 1 redis p 0\n"):
    """Returns a file with the right checksums, made as docs/operating/backup.md describes it."""

    def skippable(content):
        return struct.pack("<II", 0x184D2A50, len(content)) + content

    start = skippable(label) + subprocess.run(["zstd"], input=commands, capture_output=True, check=True).stdout
    return start + skippable(hashlib.sha256(start).digest())


class Backups(BackupTest):
    def setUp(self):
        super().setUp()
        self.file = self.path("backup.zst")

    def pipe(self, address):
        host, port = address.rsplit(":", 1)
        done = run("bash", "-o", "pipefail", "-c", f"zstd -dc {self.file} | redis-cli -h {host} -p {port} --pipe")
        self.assertIn("errors: 0,", self.ok(done))


class Redis(Backups):
    @slow
    def test_every_key_goes_through_pools_of_every_mode_and_through_redis_cli(self):
        shard = lambda: [[server.address for server in self.shard_servers()[0]]]
        self.other_pools = {
            "none": {"backends": self.addresses(2)},
            "async": {"consistency": "async", "backends": shard()},
            "all": {"consistency": "all", "backends": shard()},
        }
        proxy = self.found("a", {"consistency": "quorum", "backends": self.addresses(3)})[0].proxy
        first = self.client(proxy.address("none"))
        fill(first)
        wanted = picture(first)
        for source, target in ("none", "async"), ("async", "all"), ("all", "p"):
            self.assertIn(f"saved {len(wanted)} keys", self.ok(self.cli(proxy, "backup", "-p", source, self.file)))
            self.assertIn(f"restored {len(wanted)} keys", self.ok(self.cli(proxy, "restore", "-p", target, self.file)))
            self.same(picture(self.client(proxy.address(target))), wanted)
        self.ok(self.cli(proxy, "backup", "-p", "p", self.file))
        self.assertEqual(os.stat(self.file).st_mode & 0o777, 0o600)
        self.assertLess(os.path.getsize(self.file), 500_000)
        first.ask("FLUSHALL")
        for address in self.redis().address, proxy.address("none"), proxy.address("p"):
            self.pipe(address)
            self.same(picture(self.client(address)), wanted)

    @slow
    def test_a_quorum_pool_reads_a_small_key_once_and_gives_the_same_file_without_that_shortcut(self):
        self.other_pools = {"other": {"backends": self.addresses(1)}}
        users = "user default on nopass ~* &* +@all\nuser saver on >secret ~* +@read +@connection +info"
        proxy = self.found("a", {"consistency": "quorum", "backends": self.addresses(3), "users": users})[0].proxy
        pool, plain = self.client(proxy.address()), self.client(proxy.address("other"))
        fill(pool)
        wanted = picture(pool)

        def reads_of_backup(*login):
            before = proxy.metric("quorate_replication_direct_reads_total", pool="p")
            self.ok(self.cli(proxy, "backup", "-p", "p", *login, self.file, QUORATE_PASSWORD="secret" if login else ""))
            reads = proxy.metric("quorate_replication_direct_reads_total", pool="p") - before
            plain.ask("FLUSHALL")
            self.pipe(proxy.address("other"))
            self.same(picture(plain), wanted)
            return reads

        wait_until(lambda: reads_of_backup() < len(wanted) + 50, "a backup that repeats nothing")
        self.assertGreater(reads_of_backup("--user", "saver"), 4 * len(wanted))  # may not use MULTI

    @slow
    def test_a_key_of_a_quorum_pool_is_whole_although_its_type_changes_after_the_listing(self):
        proxy = self.found("a", {"consistency": "quorum", "backends": self.addresses(3)})[0].proxy
        pool, ends = self.client(proxy.address()), threading.Event()
        forms = [(b"string", -1, b"v"), (b"list", LATER, [b"v", b"v"])]

        def change(turn):
            for key in range(20):
                commands = (
                    [("SET", key, "v")]
                    if (turn + key) % 2
                    else [("DEL", key), ("RPUSH", key, "v", "v"), ("PEXPIREAT", key, LATER)]
                )
                must(pool, [("MULTI",), *commands, ("EXEC",)])

        change(0)
        writer = threading.Thread(target=lambda: any(change(turn) or ends.is_set() for turn in itertools.count(1)))
        writer.start()
        self.addCleanup(writer.join)
        self.addCleanup(ends.set)
        server = self.redis()
        for _ in range(5):
            self.ok(self.cli(proxy, "backup", self.file))
            self.client(server.address).ask("FLUSHALL")
            self.pipe(server.address)
            saved = picture(self.client(server.address))
            self.assertEqual(len(saved), 20)
            for value in saved.values():
                self.assertIn(value, forms)

    @slow
    def test_a_backup_of_a_quorum_pool_goes_on_while_a_server_restarts(self):
        servers = [self.redis() for _ in range(3)]
        proxy = self.found("a", {"consistency": "quorum", "backends": [one.address for one in servers]})[0].proxy
        for part in range(4):
            must(self.client(proxy.address()), [("SET", f"k{part}:{i}", i) for i in range(1000)])
        wanted = {f"k{part}:{i}".encode(): (b"string", -1, b"%d" % i) for part in range(4) for i in range(1000)}
        child = self.spawn([QUORATE, "backup", self.file, "--admin", proxy.admin], self.path("backup.log"))
        wait_until(lambda: glob.glob(self.file + "*"), "the backup to begin")
        servers[2].kill()
        servers[2].start()
        self.assertEqual(child.process.wait(120 * harness.TIME_FACTOR), 0, child.log())
        self.assertIn("saved 4,000 keys", child.log())
        copy = self.redis()
        self.pipe(copy.address)
        self.same(picture(self.client(copy.address)), wanted)

    def test_databases_are_kept_and_existing_keys_stay_unless_they_are_replaced(self):
        single = {"address": self.redis().address, "db": 3}
        proxy = self.quorate({"p": {"backends": self.addresses(2)}, "single": {"backends": [single]}})
        client = self.client(proxy.address())
        must(
            client,
            [
                ("SET", "k", "saved"),
                ("RPUSH", "l", "saved"),
                ("SET", "gone", 1),
                ("SELECT", 15),
                ("SET", "k", "of 15"),
                ("SELECT", 0),
            ],
        )
        self.ok(self.cli(proxy, "backup", "-p", "p", self.file))
        must(client, [("FLUSHALL",), ("RPUSH", "k", "new"), ("RPUSH", "l", "new"), ("SET", "other", 1)])
        self.assertIn(
            "is intact: 4 keys of pool p", self.ok(self.cli(proxy, "restore", "-p", "p", "--dry-run", self.file))
        )
        self.assertEqual(client.ask("EXISTS", "gone"), 0)
        self.assertIn(
            "restored 2 keys into pool p\nkept 2 keys", self.ok(self.cli(proxy, "restore", "-p", "p", self.file))
        )
        self.assertEqual([client.ask("LRANGE", key, 0, -1) for key in "kl"], [[b"new"]] * 2)
        self.assertEqual(picture(client, 15), {b"k": (b"string", -1, b"of 15")})
        self.ok(self.cli(proxy, "restore", "-p", "p", "--replace", self.file))
        self.assertEqual(
            {key: one[2] for key, one in picture(client).items()},
            {b"k": b"saved", b"l": [b"saved"], b"gone": b"1", b"other": b"1"},
        )

        client = self.client(proxy.address("single"))
        self.refused(self.cli(proxy, "restore", "-p", "single", self.file), "database 15", "nothing was written")
        self.assertEqual(picture(client), {})
        self.refused(self.cli(proxy, "restore", "-p", "single", "--database", 14, self.file), "no keys in database 14")
        self.ok(self.cli(proxy, "restore", "-p", "single", "--database", 15, self.file))
        self.assertEqual(picture(client), {b"k": (b"string", -1, b"of 15")})

    def test_orphans_and_keys_of_other_pools_are_left_out_and_a_user_can_log_in(self):
        servers = [self.redis(), self.redis()]
        config = self.config(
            {
                "p": {
                    "backends": [server.address for server in servers],
                    "users": "user default off\nuser saver on >secret ~* +@read +@connection +info",
                    "rule": [{"prefix": "money:", "pool": "ledger"}],
                }
            }
        )
        ledger = self.redis()
        with open(config, "a") as file:
            file.write(f'[pool.ledger]\nprotocol = "redis"\nbackends = ["{ledger.address}"]\n')
        proxy = self.quorate_with(config)
        (own, orphan), _ = self.keys_by_owner(proxy, servers, 2)
        must(self.client(servers[0].address), [("SET", own, "own"), ("SET", "~q:d:1:x", 1), ("SET", "money:old", 1)])
        must(self.client(servers[1].address), [("SET", orphan, "orphan"), ("SET", "~q:d:1:x", 1)])
        must(self.client(ledger.address), [("SET", "money:1", "ten")])
        self.refused(self.cli(proxy, "backup", "-p", "p", self.file), "NOAUTH", "--password-file")
        self.refused(
            self.cli(proxy, "backup", "-p", "p", "--user", "saver", self.file, QUORATE_PASSWORD="no"), "WRONGPASS"
        )
        login = "--user", "saver", "--password-file", self.write("password", "secret\n")
        content = lambda: run("zstd", "-dc", self.file).stdout.split()[2::2]
        self.assertIn(
            "left out: 1 key of pool ledger", self.ok(self.cli(proxy, "backup", "-p", "p", *login, self.file))
        )
        self.assertEqual(content(), ["SET", own, "own"])
        self.refused(
            self.cli(proxy, "restore", "-p", "ledger", *login, self.file), "no prefix rule", "nothing was written"
        )
        self.ok(self.cli(proxy, "backup", "-p", "ledger", *login, self.file))
        self.assertEqual(content(), ["SET", "money:1", "ten"])

    def test_a_damaged_or_foreign_file_is_refused_before_anything_is_written(self):
        proxy, _ = self.redis_pool(1)
        client = self.client(proxy.address())
        must(client, [("SET", i, os.urandom(300)) for i in range(1000)])
        self.ok(self.cli(proxy, "backup", self.file))
        client.ask("FLUSHALL")
        with open(self.file, "rb") as file:
            whole = file.read()
        flipped = lambda at: whole[:at] + bytes([whole[at] ^ 1]) + whole[at + 1 :]
        good = b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n" * 1000
        files = [
            (b"", "not a backup"),
            (whole + b"\0", "damaged"),
            *[(whole[:size], "truncated") for size in (30, len(whole) // 2, -40, -1)],
            *[(flipped(at), "damaged") for at in (0, 40, len(whole) - 100, len(whole) - 1)],
            (crafted(good + b"*2\r\n$8\r\nFLUSHALL\r\n$5\r\nASYNC\r\n"), "FLUSHALL"),
            (crafted(good + b"*3\r\n$4\r\nSADD\r\n$1\r\nx\r\n$1\r\nv\r\n"), "SADD x"),
            (crafted(good + b"*3\r\n$3\r\nSET\r\n$99999999\r\n"), "ends in the middle"),
            (crafted(good + b"*1\r\n" * 100), "not Redis' protocol"),
            (crafted(good, b"quorate-backup 2 redis p 0\n"), "newer release"),
            (crafted(b"", b"quorate-backup 1 memcached p 0\n"), "speaks redis"),
        ]
        for content, reason in files:
            with open(self.file, "wb") as file:
                file.write(content)
            self.refused(self.cli(proxy, "restore", self.file), reason, "nothing was written")
        self.assertEqual(client.ask("DBSIZE"), 0)

        with open(self.file, "wb") as file:
            file.write(crafted(good[:27] + b"*5\r\n$3\r\nSET\r\n$1\r\nx\r\n$1\r\nv\r\n$4\r\nPXAT\r\n$1\r\n5\r\n"))
        self.assertIn(
            "restored 1 key into pool p\nleft out 1 key that had expired",
            self.ok(self.cli(proxy, "restore", self.file)),
        )
        self.client(proxy.status()["pools"][0]["backends"][0]["address"]).ask("CONFIG", "SET", "maxmemory", 1)
        self.refused(self.cli(proxy, "restore", "--replace", self.file), 'key "k": OOM', "only a part")

    @slow
    def test_a_small_file_or_a_server_that_announces_too_much_ends_the_command_with_a_reason(self):
        proxy = self.quorate(
            {
                "p": {"backends": [self.redis().address]},
                "m": {"protocol": "memcached", "backends": [self.memcached().address]},
            }
        )

        def with_little_memory(*words):  # a sanitizer needs terabytes of address space
            limit = [] if harness.SANITIZED else ["prlimit", f"--as={400 << 20}"]
            return run(*limit, QUORATE, *words, "--admin", proxy.admin, env=self.env)

        push = b"*2002\r\n$5\r\nRPUSH\r\n$1\r\nk\r\n" + b"$0\r\n\r\n" * 2000
        files = [
            ("p", crafted(b"*999999999999\r\n" + b"+\n" * 10**7), "no backup has"),
            ("p", crafted(b"*2\r\n*999999999999\r\n" + b"+\n" * 10**7), "not Redis' protocol"),
        ]
        if not harness.SANITIZED:
            files += [
                ("p", crafted(b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$4000000000\r\n"), "a quarter of the memory"),
                ("p", crafted(b"*2\r\n$3\r\nDEL\r\n$1\r\nk\r\n" + push * 2000), "a quarter of the memory"),
                ("m", crafted(b"ms k 4000000000 F0 T0\r\n", b"quorate-backup 1 memcached m 0\n"), "a quarter of"),
            ]
        for pool, content, reason in files:
            with open(self.file, "wb") as file:
                file.write(content)
            self.refused(with_little_memory("restore", "-p", pool, self.file), reason, "nothing was written")
        liar = Speaks(b"*999999999999\r\n" + b"+\n" * 10**7)
        self.addCleanup(liar.close)
        self.refused(
            with_little_memory("import", "redis", liar.address, "-p", "p", "--once"), "a quarter of the memory"
        )

    @slow
    def test_a_backup_that_fails_leaves_no_file_and_keeps_the_last_one(self):
        servers = [self.redis(), self.redis(), self.redis()]
        settings = {"backends": [server.address for server in servers[:2]], "probe_interval": "200ms"}
        proxy = self.quorate(
            {
                "keep": {**settings, "eject_after": 0},
                "rehash": {**settings, "on_eject": "rehash"},
                "one": {"backends": [servers[2].address], "probe_interval": "200ms", "eject_after": 0},
            }
        )
        self.write("backup.zst", "the last one")
        self.client(servers[2].address).ask("SET", "k", os.urandom(100_000))
        self.refused(
            run("prlimit", "--fsize=50000", QUORATE, "backup", "-p", "one", self.file, "--admin", proxy.admin),
            "File too large",
            "no backup was written",
        )
        self.ok(self.cli(proxy, "backup", "-p", "one", self.path("other")))
        servers[1].kill()
        self.refused(
            self.cli(proxy, "backup", "-p", "keep", "--retry-for", "0s", self.file),
            servers[1].address,
            "no backup was written",
        )
        wait_until(lambda: proxy.backend_state(servers[1].address, "rehash") == "ejected", "the ejection")
        self.refused(self.cli(proxy, "backup", "-p", "rehash", self.file), "is ejected")
        self.refused(
            self.cli(proxy, "restore", "-p", "rehash", self.path("other")), "is ejected", "nothing was written"
        )
        self.refused(self.cli(proxy, "import", "redis", servers[2].address, "-p", "rehash", "--once"), "is ejected")

        def run_id():
            return next(one for one in proxy.status()["pools"] if one["name"] == "one")["backends"][0].get("run_id")

        def waiting_backup(name):
            """Returns a backup that waits for the dead server of pool "one"."""
            servers[2].kill()
            child = self.spawn(
                [QUORATE, "backup", "-p", "one", "--retry-for", "10m", self.file, "--admin", proxy.admin],
                self.path(name),
            )
            wait_until(lambda: "trying again" in child.log(), "the backup to wait")
            return child

        first = wait_until(run_id, "the proxy to know the server")
        child = waiting_backup("restarted.log")
        child.freeze()
        servers[2].start()
        wait_until(lambda: run_id() not in (None, first), "the proxy to see the restart")
        child.thaw()
        self.assertEqual(child.process.wait(60), 1, child.log())
        self.assertIn("restarted meanwhile", child.log())
        child = waiting_backup("stopped.log")
        child.signal(signal.SIGTERM)
        self.assertEqual(child.process.wait(60), 1)
        self.assertEqual(glob.glob(self.file + "*"), [self.file])
        with open(self.file) as file:
            self.assertEqual(file.read(), "the last one")

    @slow
    def test_each_key_is_whole_while_clients_write_and_memory_is_bounded(self):
        proxy, _ = self.redis_pool(2)
        client = self.client(proxy.address())
        must(client, [("SETRANGE", f"large:{i}", 1 << 20, "x") for i in range(150)])
        ends = threading.Event()

        def change():
            """Each key is a list of equal elements that expires, or a string that does not."""
            for turn in iter(lambda: None if ends.is_set() else time.monotonic_ns(), None):
                key = f"changing:{turn % 7}"
                commands = (
                    [("SET", key, turn)]
                    if turn // 7 % 2
                    else [("DEL", key), ("RPUSH", key, *[turn] * 2500), ("PEXPIREAT", key, LATER)]
                )
                must(client, [("MULTI",), *commands, ("EXEC",)])

        must(client, [("SET", f"changing:{i}", 0) for i in range(7)])
        writer = threading.Thread(target=change)
        writer.start()
        self.addCleanup(writer.join)
        self.addCleanup(ends.set)
        target, _ = self.redis_pool(1)
        for verb, where in ("backup", proxy), ("restore", target):
            child = self.spawn([QUORATE, verb, self.file, "--admin", where.admin], self.path(verb + ".log"))
            peak = 0
            while child.runs():
                try:
                    peak = child.peak()
                except (AttributeError, OSError):  # the process has just ended
                    pass
                time.sleep(0.02)
            ends.set()
            self.assertEqual(child.process.returncode, 0, child.log())
            if not harness.SANITIZED:
                self.assertLess(peak, 100 << 20)
        copy = self.client(target.address())
        self.assertEqual(copy.ask("DBSIZE"), 157)
        for key in (f"changing:{i}" for i in range(7)):
            if copy.ask("TYPE", key) == b"list":
                elements = copy.ask("LRANGE", key, 0, -1)
                self.assertEqual(elements, elements[:1] * 2500)

    def test_the_expiries_of_hash_fields_are_kept(self):
        server = self.redis(program=harness.newer_redis("7.4"))
        proxy = self.quorate({"p": {"backends": [server.address]}})
        client = self.client(proxy.address())
        must(client, [("HSET", "h", "a", 1, "b", 2), ("HPEXPIREAT", "h", LATER, "FIELDS", 1, "b")])
        self.ok(self.cli(proxy, "backup", self.file))
        client.ask("FLUSHALL")
        self.ok(self.cli(proxy, "restore", self.file))
        self.assertEqual(client.ask("HPEXPIRETIME", "h", "FIELDS", 2, "a", "b"), [-1, LATER])

    def test_the_expiries_of_hash_fields_are_kept_beside_an_older_server(self):
        servers = [self.redis(), self.redis(program=harness.newer_redis("7.4"))]
        proxy = self.quorate({"p": {"backends": [server.address for server in servers]}})
        (old,), (new,) = self.keys_by_owner(proxy, servers, 1)
        must(self.client(servers[0].address), [("HSET", old, "a", 1), ("SELECT", 2), ("HSET", old, "a", 1)])
        must(
            self.client(servers[1].address),
            [("SELECT", 1), ("HSET", new, "a", 1), ("HPEXPIREAT", new, LATER, "FIELDS", 1, "a")],
        )
        wait_until(lambda: all(one.get("version") for one in proxy.status()["pools"][0]["backends"]), "the versions")
        self.ok(self.cli(proxy, "backup", self.file))
        self.assertIn(str(LATER), run("zstd", "-dc", self.file).stdout)

    def test_a_hash_whose_fields_come_and_go_is_whole(self):
        server = self.redis(program=harness.newer_redis("7.4"))
        proxy = self.quorate({"p": {"backends": [server.address]}})
        client, ends = self.client(server.address), threading.Event()
        must(client, [("HSET", "h", "turn:0", 1, *[word for i in range(1000) for word in (i, i)])])

        def change():
            turn = 0
            while not ends.wait(0.0005):
                must(
                    client, [("MULTI",), ("HDEL", "h", f"turn:{turn}"), ("HSET", "h", f"turn:{turn + 1}", 1), ("EXEC",)]
                )
                turn += 1

        writer = threading.Thread(target=change)
        writer.start()
        self.addCleanup(writer.join)
        self.addCleanup(ends.set)
        for _ in range(3):
            self.ok(self.cli(proxy, "backup", self.file))
            self.assertEqual(run("zstd", "-dc", self.file).stdout.count("turn:"), 1)

    def test_a_trimmed_stream_of_redis_8_keeps_its_lag_and_its_released_entries(self):
        server = self.redis(program=harness.newer_redis("8.8"))
        proxy = self.quorate({"p": {"backends": [server.address]}})
        client = self.client(server.address)
        must(
            client,
            [
                *[("XADD", "s", i, "n", i) for i in range(1, 20)],
                ("XGROUP", "CREATE", "s", "g", 0),
                ("XREADGROUP", "GROUP", "g", "ann", "COUNT", 18, "STREAMS", "s", ">"),
                ("XACK", "s", "g", *range(1, 14)),
                ("XNACK", "s", "g", "FAIL", "IDS", 2, 14, 16),
                ("XNACK", "s", "g", "FATAL", "IDS", 1, 17),
                ("XTRIM", "s", "MAXLEN", 4),
            ],
        )
        wanted = picture(client)
        self.ok(self.cli(proxy, "backup", self.file))
        client.ask("FLUSHALL")
        self.ok(self.cli(proxy, "restore", self.file))
        self.same(picture(client), wanted)

    def test_a_local_server_is_not_taken_for_the_pool_of_a_proxy_behind_a_tunnel(self):
        proxy, _ = self.redis_pool(1)
        status = proxy.status()
        status["pools"][0]["listen"] = [self.redis().address]
        body = json.dumps(status).encode()

        class Tunnel(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))

        tunnel = http.server.HTTPServer((harness.HOST, 0), Tunnel)
        threading.Thread(target=tunnel.serve_forever).start()
        self.addCleanup(tunnel.server_close)
        self.addCleanup(tunnel.shutdown)
        self.refused(
            run(QUORATE, "backup", self.file, "--admin", f"{harness.HOST}:{tunnel.server_port}"),
            "on the proxy's machine",
        )


class Memcached(Backups):
    def meta(self, address, requests, login=b""):
        """Returns the replies to the requests."""
        with connect(address) as connection:
            connection.sendall(login + requests + b"mn\r\n")
            replies = b""
            while not replies.endswith(b"MN\r\n"):
                replies += connection.recv(1 << 20)
        return replies[:-4].removeprefix(b"STORED\r\n")

    @slow
    def test_items_keep_their_flags_and_expiry_in_a_pool_of_another_size_and_mode(self):
        servers = [self.memcached() for _ in range(4)]
        self.other_pools = {
            "copies": {
                "protocol": "memcached",
                "consistency": "async",
                "backends": [[server.address for server in servers[2:]]],
            }
        }
        proxy = self.found(
            "a",
            {
                "protocol": "memcached",
                "users": "user app on >secret",
                "backends": [server.address for server in servers[:2]],
            },
        )[0].proxy
        source = lambda requests: self.meta(proxy.address(), requests, b"set a 0 0 10\r\napp secret\r\n")
        target = lambda requests: self.meta(proxy.address("copies"), requests)
        binary, large = base64.b64encode(BINARY), os.urandom(900_000)
        source(
            b"".join(b"ms k%d 1 F%d\r\nv\r\n" % (i, i) for i in range(700))
            + b"ms %s 4 b F4294967295\r\n\r\n\0x\r\nms a%%41\t 0\r\n\r\n" % binary
            + b"ms large 900000\r\n%s\r\nms short 1 T1000\r\nv\r\nms long 1 T%d\r\nv\r\n"
            % (large, time.time() + 5_000_000)
        )
        orphan = next(f"s{i}" for i in range(99) if self.owners(proxy, [f"s{i}"])[f"s{i}"] != servers[0].address)
        self.meta(servers[0].address, b"ms %s 1\r\nv\r\n" % orphan.encode())
        self.refused(self.cli(proxy, "backup", "-p", "p", self.file), "--password-file")
        login = {"QUORATE_PASSWORD": "secret"}
        self.assertIn(
            "saved 705 keys", self.ok(self.cli(proxy, "backup", "-p", "p", "--user", "app", self.file, **login))
        )
        target(b"ms k0 3\r\nnew\r\n")
        self.assertIn(
            "restored 704 keys into pool copies\nkept 1 key",
            self.ok(self.cli(proxy, "restore", "-p", "copies", self.file)),
        )
        self.assertEqual(target(b"mg k0 v\r\n"), b"VA 3\r\nnew\r\n")
        self.ok(self.cli(proxy, "restore", "-p", "copies", "--replace", self.file))
        reads = b"".join(
            b"mg %s v f t\r\n" % key
            for key in [b"k%d" % i for i in range(700)] + [binary + b" b", b"a%41\t", b"large", orphan.encode()]
        )
        self.assertTrue(target(reads) == source(reads))
        for key, seconds in (b"short", 1000), (b"long", 5_000_000):
            self.assertAlmostEqual(int(target(b"mg %s t\r\n" % key)[4:]), seconds, delta=300)
        self.assertIn("saved 705 keys", self.ok(self.cli(proxy, "backup", "-p", "copies", self.file)))

        os.remove(self.file)
        servers[1].kill()
        self.refused(
            self.cli(proxy, "backup", "-p", "p", "--user", "app", "--retry-for", "0s", self.file, **login),
            servers[1].address,
        )
        self.assertEqual(glob.glob(self.file + "*"), [])

    def test_the_right_to_recache_stays_with_the_clients_and_a_pool_that_cannot_be_listed_is_refused(self):
        config = self.config(
            {
                "p": {
                    "protocol": "memcached",
                    "backends": [self.memcached().address],
                    "rule": [{"prefix": "s:", "pool": "s"}],
                }
            }
        )
        with open(config, "a") as file:
            file.write(f'[pool.s]\nprotocol = "memcached"\nbackends = ["{self.memcached().address}"]\n')
        proxy = self.quorate_with(config)
        self.meta(proxy.address(), b"ms s:1 1\r\nv\r\nms stale 1\r\nv\r\nmd stale I\r\nms fresh 1\r\nv\r\n")
        self.refused(self.cli(proxy, "backup", "-p", "s", self.file), "`listen`")
        self.assertIn("saved 1 key", self.ok(self.cli(proxy, "backup", "-p", "p", self.file)))
        self.assertIn(b"W", self.meta(proxy.address(), b"mg stale\r\n").split())

    def test_a_server_that_can_list_only_some_keys_is_refused(self):
        class Old(FakeMemcached):
            """Has only the dump that may miss items."""

            def execute(self, words):
                if words[0] == b"lru_crawler":
                    return b"END\r\n" if words[-1] == b"all" else b"BADCLASS invalid class id\r\n"
                return b"MN\r\n" if words == [b"mn"] else super().execute(words)

        server = Old()
        self.addCleanup(server.close)
        proxy = self.quorate_with(self.config({"p": {"protocol": "memcached", "backends": [server.address]}}))
        self.refused(self.cli(proxy, "backup", "-p", "p", self.file), "BADCLASS")


if __name__ == "__main__":
    harness.main()
