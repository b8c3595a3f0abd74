"""Different users do not share a server connection, so even a server that miscounts its replies to a
plain command harms only the sender's own user. tests/conversation/relay/user_links.txt has the exact
orders of events."""

import re
import threading
from collections import defaultdict

import harness
from harness import slow, wait_until
from harness.resp import Resp, encode
from harness.shards import ShardsTest
from relay.miscounting import BAD_SCRIPT, FAULTS, Binary, Client, Miscounting, Redis, packet

WAITS = "quorate_user_connection_waits_total"
MISMATCHES = "quorate_backend_reply_mismatches_total"


def users(*names):
    return "user default off\n" + "".join(
        f"user {name} on >secret ~{name}:* +@read +@write +@scripting +@transaction -@dangerous\n" for name in names
    )


class UsersTest(ShardsTest):
    workers = 1

    def login(self, proxy, name, pool="p"):
        client = self.enterContext(Client(proxy.address(pool), Redis))
        self.assertEqual(client.ask("AUTH", name, "secret"), b"OK")
        return client

    def serve(self, mode, **settings):
        """Returns a proxy with one worker, and its pool's primary."""
        if mode == "none":
            proxy, servers = self.redis_pool(1, workers=1, **settings)
            return proxy, servers[0]
        shards = self.shard_servers()
        member = self.found_with_shards(shards, mode, names=[mode], **settings)[0]
        return member.proxy, self.primary_of(member, shards[0])

    def watch(self, server):
        """Returns a function that returns, for each connection to the server, the users whose keys
        it has named since now."""
        monitor = self.enterContext(Resp(server.address))
        monitor.ask("MONITOR")

        def users_by_connection():
            with Resp(server.address) as direct:
                direct.ask("ECHO", "the end")
            found = defaultdict(set)
            while b"the end" not in (line := monitor.read()):
                if key := re.search(rb'\[0 ([\d.:]+)\].* "(\w+):k', line):
                    found[key[1]].add(key[2].decode())
            return found

        return users_by_connection


class Separation(UsersTest):
    def test_no_connection_carries_the_commands_of_two_users(self):
        for mode in "none", "async", "all":
            proxy, primary = self.serve(mode, users=users("app", "bank"), side_connections=1, pinned_connections=1)
            seen = self.watch(primary)
            # One client also changes its user in the middle of a pipeline.
            both = self.login(proxy, "app")
            for name in ("app", "bank") * 2:
                client, key = self.login(proxy, name), f"{name}:k"
                self.assertEqual(client.ask("SET", key, "x" * 100_000), b"OK")
                self.assertEqual(len(client.ask("GET", key)), 100_000)
                self.assertEqual(client.ask_all([["MULTI"], ["SET", key, 1], ["EXEC"]])[-1], [b"OK"])
                self.assertEqual(client.ask("EVAL", "return redis.call('INCR', KEYS[1])", 1, key), 2)
                self.assertEqual(
                    both.ask_all(
                        [["AUTH", name, "secret"], ["INCR", key], ["AUTH", "app", "secret"], ["SET", "app:k", 2]]
                    ),
                    [b"OK", 3, b"OK", b"OK"],
                )
            self.assertEqual({tuple(names) for names in seen().values()}, {("app",), ("bank",)}, mode)

    def test_one_user_has_one_connection(self):
        proxy, server = self.serve("none", users=users("app"))
        wait_until(lambda: proxy.metric("quorate_backend_connections") == 1, "the worker's connection")
        with Resp(server.address) as direct:
            before = direct.ask("CLIENT", "ID")
            self.assertIsNone(self.login(proxy, "app").ask("GET", "app:k"))
            used = re.search(rb"id=(\d+) .* cmd=(get|echo) ", direct.ask("CLIENT", "LIST"))
            self.assertLess(int(used[1]), before)

    def test_a_prefix_rule_brings_another_user(self):
        near, far = self.redis(), self.redis()
        proxy = self.quorate(
            {
                "p": {"backends": [near.address], "users": users("app"), "rule": [{"prefix": "app:", "pool": "q"}]},
                "q": {"backends": [far.address], "users": users("bank")},
            },
            workers=1,
        )
        seen = self.watch(far)
        for name, pool in ("app", "p"), ("bank", "q"):
            self.assertEqual(self.login(proxy, name, pool).ask("SET", f"{name}:k", 1), b"OK")
        self.assertCountEqual(seen().values(), [{"app"}, {"bank"}])

    def test_a_reload_that_adds_a_user_separates_the_first(self):
        proxy, server = self.serve("none", users=users("app"))
        seen, app = self.watch(server), self.login(proxy, "app")
        self.assertEqual(app.ask("INCR", "app:k"), 1)
        with open(proxy.config) as file:
            text = file.read()
        self.write(proxy.config, text.replace(harness.toml(users("app")), harness.toml(users("app", "bank"))))
        self.ok(proxy.reload())
        self.assertEqual(self.login(proxy, "bank").ask("INCR", "bank:k"), 1)
        self.assertEqual(app.ask("INCR", "app:k"), 2)
        self.assertCountEqual(seen().values(), [{"app"}, {"app"}, {"bank"}])

    def test_memcached_users_are_separate_too(self):
        server = Miscounting(self.memcached(), Binary)
        self.addCleanup(server.close)
        proxy = self.quorate(
            {
                "p": {
                    "protocol": "memcached",
                    "backends": [server.address],
                    "users": "user app on >secret\nuser bank on >secret",
                }
            },
            workers=1,
        )
        app, bank = (self.enterContext(Client(proxy.address(), Binary)) for _ in range(2))
        for client, name in (app, b"app"), (bank, b"bank"):
            self.assertIn(b"Authenticated", client.say(packet(0x80, 0x21, b"PLAIN", value=b"\0%s\0secret" % name)))
        bank.say(Binary.set(b"k", b"mine"))
        app.say(Binary.get(b"@twice"))
        wait_until(lambda: proxy.metric(MISMATCHES), "the mismatch")
        self.assertIn(b"mine", bank.say(Binary.get(b"k")))


class Attacks(UsersTest):
    def test_a_script_with_line_ends_shows_no_value_of_another_user(self):
        for mode in "none", "async", "all":
            proxy, _ = self.serve(mode, users=users("app", "bank"))
            bank = self.login(proxy, "bank")
            bank.ask("SET", "bank:k", "mine")
            for _ in range(5):
                app = self.login(proxy, "app")
                app.send_raw(encode("SCRIPT", "LOAD", BAD_SCRIPT) + encode("LRANGE", "app:k", 0, -1))
                self.assertEqual(bank.ask("GET", "bank:k"), b"mine")
                self.assertNotIn(b"mine", (app.say(b"") or b"") + (app.say(b"") or b""))

    def attack(self, **settings):
        """User app sends plain reads whose replies the server miscounts, while bank reads."""
        server = Miscounting(self.redis(), Redis)
        self.addCleanup(server.close)
        proxy = self.quorate(
            {"p": {"backends": [server.address], "users": users("app", "bank"), "request_timeout": "60s", **settings}},
            workers=1,
        )
        bank = self.login(proxy, "bank")
        keys = [f"bank:k{number}" for number in range(8)]
        bank.ask_all([["SET", key, key] for key in keys])
        for fault in FAULTS:
            server.faults_left = 1  # the read may be retried
            before = proxy.metric(MISMATCHES)
            self.login(proxy, "app").send_raw(encode("GET", b"app:" + fault) * 2)

            def reads_until_mismatch():
                self.assertEqual(bank.ask_all([["GET", key] for key in keys]), [key.encode() for key in keys])
                return proxy.metric(MISMATCHES) > before

            wait_until(reads_until_mismatch, "the mismatch")
            reads_until_mismatch()
        return proxy, bank

    def test_miscounted_replies_to_plain_commands_reach_no_other_user(self):
        self.attack()

    def test_no_key_forges_a_fill_of_the_near_cache(self):
        proxy, bank = self.attack(near_cache_prefixes=["app:", "bank:"], near_cache_admit_after=1)

        def hits():
            before = proxy.metric("quorate_near_cache_hits_total")
            self.assertEqual(bank.ask("GET", "bank:k0"), b"bank:k0")
            return proxy.metric("quorate_near_cache_hits_total") > before

        wait_until(hits, "a hit")

    def test_a_value_that_is_too_large_for_the_near_cache_is_not_held(self):
        proxy, server = self.serve(
            "none", users=users("app", "bank"), near_cache_prefixes=["app:"], near_cache_admit_after=1
        )
        with Resp(server.address) as direct:
            direct.ask("SETRANGE", "app:k", 30 << 20, "x")
            app, before = self.login(proxy, "app"), proxy.peak()
            self.assertEqual(len(app.ask("GET", "app:k")), (30 << 20) + 1)
            direct.ask("SET", "app:small", 1)
        wait_until(lambda: app.ask("GET", "app:small") and proxy.metric("quorate_near_cache_hits_total"), "a hit")
        if not harness.SANITIZED:
            self.assertLess(proxy.peak() - before, 25 << 20)

    def test_no_ack_round_takes_the_connection_of_a_user(self):
        proxy, primary = self.serve("all", users=users("app", "bank"))
        monitor = self.enterContext(Resp(primary.address))
        monitor.ask("MONITOR")
        for name in "app", "bank":
            self.assertEqual(self.login(proxy, name).ask("SET", f"{name}:k", 1), b"OK")
        of_users, of_rounds = set(), []
        while len(of_rounds) < 2:
            connection, command = re.search(rb"\[0 (\S+)\] (.*)", monitor.read()).groups()
            if command.startswith(b'"SET"'):
                of_users.add(connection)
            elif re.match(rb'"PUBLISH" "~q:e:\S+\.\d+" "[1-9]', command):
                of_rounds.append(connection)
        self.assertEqual(len(of_users), 2)
        self.assertEqual(of_users & set(of_rounds), set())


class Bound(UsersTest):
    def test_users_beyond_the_bound_wait_and_all_are_served(self):
        names = [f"u{number}" for number in range(6)]
        servers = [self.redis() for _ in range(2)]
        proxy = self.quorate(
            {"p": {"backends": [one.address for one in servers], "users": users(*names), "user_connections": 2}},
            workers=1,
        )
        has_finished, replies = set(), defaultdict(list)

        def work(name, client):
            keys = [f"{name}:k{number}" for number in range(8)]  # at both servers
            while len(has_finished) < len(names):  # no user leaves its place by itself
                replies[name].append(
                    client.ask_all([["MSET", *(word for key in keys for word in (key, name))], ["MGET", *keys]])
                    == [b"OK", [name.encode()] * 8]
                )
                has_finished.add(name)

        threads = [threading.Thread(target=work, args=(name, self.login(proxy, name)), daemon=True) for name in names]
        for thread in threads:
            thread.start()
        most = 0
        with Resp(servers[0].address) as direct:
            while any(thread.is_alive() for thread in threads):
                most = max(most, len(re.findall(rb" cmd=m[gs]et ", direct.ask("CLIENT", "LIST"))))
        self.assertEqual({name: all(replies[name]) for name in has_finished}, dict.fromkeys(names, True))
        self.assertIn(most, (1, 2))
        self.assertGreaterEqual(proxy.metric(WAITS), 4)

    @slow
    def test_the_connections_of_idle_users_close(self):
        proxy, server = self.serve("none", users=users("app", "bank"))
        connected = lambda: proxy.status()["pools"][0]["backends"][0]["connections"]
        self.assertEqual(connected(), 1)
        app = self.login(proxy, "app")
        app.ask_all([["GET", "app:k"], ["MULTI"], ["INCR", "app:k"], ["EXEC"]])
        wait_until(lambda: connected() == 3, "a main and a pinned connection")
        wait_until(lambda: connected() == 1, "them to close", 30)
        self.assertEqual(app.ask("INCR", "app:k"), 2)


if __name__ == "__main__":
    harness.main()
