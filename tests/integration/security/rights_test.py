"""Secrets and rights: no client reads a backend's password, a user may never do more through quorate
than in a Redis server with the same ACL file, and guessed passwords are slow and visible."""

import itertools
import selectors
import struct
import threading
import time

import redis

import harness
from harness import QUORATE, run, slow, wait_until
from harness.quorum import QuorumTest
from harness.resp import Error, Resp, encode

USERS = r"""
user default on nopass ~* &* +@all
user app on >p ~app:* resetchannels &news.* +@all -@dangerous
user split on >p ~app:* %R~read:* %W~write:* &* +@all -del -object|encoding
user reader on >p ~* &* +@all -@write
user few on >p ~* -@all +eval +get +@hash
user odd on >p ~a.p?:[k-m] ~%]]'\* ~1* &* +@all
"""

CALLS = [
    line.split()
    for line in r"""
get app:k
get secret
GeT secret
get read:k
get write:k
get a.pp:k
get axpp:k
get a.pp:z
get %]]'*
get %]]'x
set app:k v
set read:k v
set write:k v
set write:k v get
strlen write:k
mget app:k secret
mget app:k read:k
mset app:k secret
mset app:k v secret v
del app:k secret
exists app:k app:j
copy secret app:k
copy read:k write:k
rename app:k secret
zunionstore app:z 2 app:a secret
zunionstore app:z 2 app:a read:z
xread count 1 streams app:s secret 0 0
xread count 1 streams app:s 0
georadius app:g 0 0 1 km store secret
sort app:l get secret*
sort_ro app:l by secret*
sort app:l by nosort
sort app:l store secret
object encoding app:k
object refcount secret
memory usage secret
bitfield read:k get u8 0
bitfield read:k set u8 0 1
hset app:h f v
publish news.x m
publish other m
spublish other m
keys *
time
flushall
swapdb 0 1
""".strip().splitlines()
]

NEWER_CALLS = [
    line.split()
    for line in """
hexpire app:h 100 fields 1 f
hexpire secret 100 fields 1 f
httl read:h fields 1 f
hgetdel read:h fields 1 f
msetex 2 app:k v secret v
""".strip().splitlines()
]

ESCAPES = [
    "return _G.redis.call('get', 'secret')",
    "return rawget(_G, 'redis').call('get', 'secret')",
    "return loadstring(\"return redis.call('get', 'secret')\")()",
    "local t = {\"return redis.call('get', 'secret')\"} return load(function() return table.remove(t) end)()",
    "return getfenv(0).redis.call('get', 'secret')",
    "return getmetatable(redis).__index.call('get', 'secret')",
    "return server.call('get', 'secret')",
    "return redis.pcall('get', 'secret')",
    "return redis.call('get\\0', 'secret')",
    "return redis.call('time ping', 'secret')",
    "and redis return redis.call('get', 'secret')",
    "#!lua\nreturn redis.call('get', 'secret')",
    "#!lua flags=no-writes\nreturn redis.call('get', 'secret')",
    "return redis.call('get', 'secret') --" + "x" * 200_000,
]


def is_denied(reply):
    return isinstance(reply, Error) and any(
        word in reply for word in (b"NOPERM", b"ACL", b"The user executing the script")
    )


class Clients:
    def client(self, address, user=None):
        client = Resp(address)
        self.addCleanup(client.close)
        if user:
            self.assertEqual(client.ask("AUTH", user, "p"), b"OK")
        return client

    def take_and_release_a_lock(self, proxy):
        with redis.Redis(*proxy.host_and_port(), username="app", password="p") as library:
            lock = library.lock("app:lock", timeout=100)
            self.assertTrue(lock.acquire(blocking=False))
            self.assertTrue(lock.extend(100))
            self.assertTrue(lock.reacquire())
            lock.release()
            self.assertFalse(lock.locked())


class Passwords(harness.Test, Clients):
    def test_config_get_shows_no_password_in_any_form(self):
        for count in (1, 3):
            servers = [self.redis("--masterauth", "hunter2", "--masteruser", "u" * 120_000) for _ in range(count)]
            proxy = self.quorate({"p": {"backends": [one.address for one in servers]}})
            for protocol in ("2", "3"):
                client = self.client(proxy.address())
                client.ask("HELLO", protocol)
                for names in (["masterauth"], ["MasterAuth"], ["*"], ["masteruser", "masterauth"]):
                    asked = ["CONFIG", "GET", *names]
                    replies = [client.ask_raw(*asked)]
                    for queued in ([asked], [["CLIENT", "ID"], asked, ["SET", "k", "v"], asked]):
                        client.ask_all([["MULTI"], *queued])
                        replies.append(client.ask_raw("EXEC"))
                        self.assertTrue(replies[-1].startswith(b"*%d\r\n" % len(queued)))
                    for reply in replies:
                        self.assertFalse(b"hunter2" in reply, (count, protocol, names))
                        self.assertTrue(b"$6\r\n******\r\n" in reply, (count, protocol, names))

    def test_a_memcached_that_wants_no_login_does_not_keep_the_password(self):
        backend = {"address": self.memcached().address, "user": "u", "password": "hunter2"}
        proxy = self.quorate({"p": {"protocol": "memcached", "backends": [backend]}})
        with harness.connect(proxy.address()) as connection:
            connection.sendall(b"get quorate\r\n")
            self.assertEqual(connection.recv(100), b"END\r\n")

    def test_a_name_with_a_zero_byte_is_no_command(self):
        # A server compares names only up to a zero byte, once the hash of the whole name matches.
        proxy, _ = self.redis_pool(1)
        replies = self.client(proxy.address()).ask_all([(f"config\0{i}", "get", "masterauth") for i in range(2000)])
        self.assertEqual([one for one in replies if b"unknown command" not in one], [])

    def test_a_renamed_command_passes_no_rule(self):
        server = self.redis("--rename-command", "config", "c", "--rename-command", "dbsize", "d")
        proxy = self.quorate({"p": {"backends": [server.address], "users": "user app on >p ~* &* +@all -dbsize"}})
        client, app = self.client(proxy.address()), self.client(proxy.address(), "app")
        self.assertIsInstance(client.ask("c", "get", "masterauth"), Error)
        self.assertEqual(client.ask("d"), 0)
        self.assertIsInstance(app.ask("d"), Error)
        self.assertIsInstance(app.ask("EVAL", "return redis.call('d')", "0"), Error)

    def test_a_client_without_a_user_sees_no_hashes_of_passwords(self):
        proxy, _ = self.redis_pool(1, users="user operator on >p ~* &* +@all")
        self.assertTrue(is_denied(self.client(proxy.address()).ask("ACL", "LIST")))
        self.assertEqual(len(self.client(proxy.address(), "operator").ask("ACL", "LIST")), 2)

    def test_wrong_passwords_are_counted_and_logged_in_every_protocol(self):
        users = "user app on >p"
        proxy = self.quorate(
            {
                "p": {"backends": [self.redis().address], "users": users},
                "m": {"protocol": "memcached", "backends": [self.memcached().address], "users": users},
            }
        )
        client = self.client(proxy.address())
        self.assertIn(b"WRONGPASS", client.ask("AUTH", "app", "guess"))
        self.assertIn(b"WRONGPASS", client.ask("HELLO", "3", "AUTH", "app", "guess"))
        body = b"PLAIN\0app\0guess"
        for login in (
            b"set x 0 0 9\r\napp guess\r\n",
            struct.pack(">BBHBBHIIQ", 0x80, 0x21, 5, 0, 0, 0, len(body), 0, 0) + body,
        ):
            with harness.connect(proxy.address("m")) as connection:
                connection.sendall(login)
                self.assertIn(b"failure", connection.recv(100))
        for pool in "pm":
            self.assertEqual(proxy.metric("quorate_auth_failures_total", pool=pool), 2)
        wait_until(lambda: len(proxy.events("authentication failed")) >= 2, "a line for each pool")
        self.assertNotIn("guess", proxy.log())


class Guessing(harness.Test, Clients):
    def guess(self, address, requests, reconnects):
        """Keeps 200 connections guessing. Each "guess" in a request becomes a new password. Returns the
        list of the replies, which grows."""
        replies, ended, selector = [], threading.Event(), selectors.DefaultSelector()
        numbers = itertools.count()

        def send(connection, request):
            connection.sendall(request.replace(b"guess", b"%05d" % next(numbers)))

        def begin(request):
            connection = harness.connect(address)
            send(connection, request)
            selector.register(connection, selectors.EVENT_READ, request)

        def go_on():
            while not ended.is_set():
                for key, _ in selector.select(0.02):
                    replies.append(key.fileobj.recv(1000))
                    if reconnects:
                        selector.unregister(key.fileobj).fileobj.close()
                        begin(key.data)
                    else:
                        send(key.fileobj, key.data)
            for key in list(selector.get_map().values()):
                key.fileobj.close()
            selector.close()

        for number in range(200):
            begin(requests[number % len(requests)])
        thread = threading.Thread(target=go_on)
        thread.start()
        self.addCleanup(thread.join)
        self.addCleanup(ended.set)
        return replies

    def test_an_outdated_password_does_not_delay_the_other_clients_of_its_host(self):
        proxy = self.quorate({"p": {"backends": [self.redis().address], "users": "user app on >p"}})
        for _ in range(300):  # as guesses, these would take half a minute
            self.enterContext(harness.connect(proxy.address())).sendall(encode("AUTH", "app", "outdated"))
        wait_until(lambda: proxy.metric("quorate_auth_failures_total") == 300, "all refusals")
        self.assertEqual(self.client(proxy.address()).ask("AUTH", "app", "p"), b"OK")

    @slow
    def test_a_host_has_ten_guesses_a_second_over_all_connections_and_an_honest_client_gets_in(self):
        workers, users = 4, "user app on >p"
        proxy = self.quorate(
            {
                "m": {"protocol": "memcached", "backends": [self.memcached().address], "users": users},
                **{pool: {"backends": [self.redis().address], "users": users} for pool in "pq"},
            },
            workers,
        )
        body = b"PLAIN\0app\0guess"
        sasl = struct.pack(">BBHBBHIIQ", 0x80, 0x21, 5, 0, 0, 0, len(body), 0, 0) + body
        of_redis = [encode("AUTH", "app", "guess"), encode("HELLO", 3, "AUTH", "app", "guess")]
        began = time.monotonic()
        replies = [
            self.guess(proxy.address("p"), of_redis, False),
            self.guess(proxy.address("q"), of_redis, True),
            self.guess(proxy.address("m"), [b"set x 0 0 9\r\napp guess\r\n", sasl], True),
        ]
        wait_until(lambda: all(len(one) >= 25 for one in replies), "guesses in every pool")
        self.assertEqual(self.client(proxy.address("p")).ask("AUTH", "app", "p"), b"OK")
        for pool in "pqm":
            failures = proxy.metric("quorate_auth_failures_total", pool=pool)
            self.assertLessEqual(failures, 11 + 2 * workers + 10 * (time.monotonic() - began), pool)


class Scripts(harness.Test, Clients):
    def compare_with_a_server(self, program, calls):
        plain = self.redis("--aclfile", self.write("users.acl", USERS.lstrip()), program=program)
        proxy = self.quorate({"p": {"backends": [self.redis(program=program).address], "users": USERS}})
        verdicts = []
        for user in ("app", "split", "reader", "few", "odd"):
            direct, through = self.client(plain.address, user), self.client(proxy.address(), user)
            commands = [["EVAL", "return redis.call('get', 12)", "0"]]
            for call in calls:
                commands += [call, ["EVAL", "return redis.call(unpack(ARGV))", "0", *call]]
            for words in commands:
                want, got = direct.ask(*words), through.ask(*words)
                self.assertEqual((is_denied(want), type(want)), (is_denied(got), type(got)), (user, words, want, got))
                verdicts.append(is_denied(want))
        self.assertGreater(min(verdicts.count(True), verdicts.count(False)), 100)
        return proxy

    def test_a_script_may_call_what_a_server_permits_and_no_more(self):
        self.compare_with_a_server("redis-server", CALLS)

    def test_commands_of_a_newer_server_follow_the_rules_of_their_categories(self):
        proxy = self.compare_with_a_server(harness.newer_redis("8.8"), CALLS + NEWER_CALLS)
        self.assertTrue(is_denied(self.client(proxy.address(), "app").ask("HOTKEYS", "RESET")))

    def test_a_script_finds_no_way_around_the_rules(self):
        proxy, _ = self.redis_pool(1, users=USERS)
        operator, app = self.client(proxy.address()), self.client(proxy.address(), "app")
        operator.ask("SET", "secret", "gold")
        for script in ESCAPES:
            name = operator.ask("SCRIPT", "LOAD", script)
            for words in (["EVAL", script], ["EVAL_RO", script], ["EVALSHA", name], ["EVALSHA_RO", name]):
                self.assertIsInstance(app.ask(*words, "0"), Error, script[:80])
                executed = app.ask_all([["MULTI"], [*words, "0"], ["EXEC"]])[2]
                self.assertIsInstance(executed[0], Error, script[:80])

    def test_a_script_that_only_the_backend_has_must_be_loaded_again(self):
        proxy, (server,) = self.redis_pool(1, users=USERS)
        app = self.client(proxy.address(), "app")
        name = self.client(server.address).ask("SCRIPT", "LOAD", "return 7")
        self.assertEqual(app.ask("SCRIPT", "EXISTS", name), [0])
        self.assertIn(b"NOSCRIPT", app.ask("EVALSHA", name, "0"))
        self.assertEqual(app.ask("EVAL", "return 7", "0"), 7)
        self.assertEqual(app.ask("SCRIPT", "EXISTS", name), [1])
        self.assertEqual(app.ask("EVALSHA", name, "0"), 7)

    def test_functions_are_refused_to_restricted_users_and_locks_work(self):
        proxy, _ = self.redis_pool(3, users=USERS)
        operator, app = self.client(proxy.address()), self.client(proxy.address(), "app")
        operator.ask("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() return 1 end)")
        self.assertEqual(operator.ask("FCALL", "f", "0"), 1)
        for command in ("FCALL", "FCALL_RO"):
            self.assertTrue(is_denied(app.ask(command, "f", "0")))
            self.assertIn(b"EXECABORT", app.ask_all([["MULTI"], [command, "f", "0"], ["EXEC"]])[2])
        self.take_and_release_a_lock(proxy)


class ScriptsWithReplicas(QuorumTest, Clients):
    def test_the_rules_hold_in_a_quorum_pool(self):
        (member,), _ = self.quorum(proxies="a", users=USERS)
        self.take_and_release_a_lock(member.proxy)
        split = self.client(member.proxy.address(), "split")
        script = "return redis.call(ARGV[1], KEYS[1])"
        self.assertEqual(split.ask("EVAL", script, "1", "app:k", "incr"), 1)
        self.assertTrue(is_denied(split.ask("EVAL", script, "1", "app:k", "del")))
        self.assertEqual(split.ask("EVAL_RO", script, "1", "read:k", "exists"), 0)

    def test_a_script_cannot_get_past_the_wrappers(self):
        (member,), _ = self.quorum(proxies="a", users=USERS)
        default = self.client(member.proxy.address())
        split, odd = (self.client(member.proxy.address(), user) for user in ("split", "odd"))
        latched = (3, "app:k", "app:channel", "app:redisson_unlock_latch:1")
        delete = ".call('del', 'app:k')"
        false_name = (
            "setmetatable({}, {__tostring = function() return 'georadius' end,"
            " __concat = function() return 'del' end})"
        )
        for client, script, keys in (
            (split, f"(...){delete}", (1, "app:k")),
            (split, f"(...)(){delete}", (1, "app:k")),
            (split, f"end)() local _ = (function() redis{delete}", latched),
            (odd, f"redis.call({false_name}, KEYS[1], 'app:k')", (1, "1")),
        ):
            with self.subTest(script):
                default.ask("SET", "app:k", "v")
                self.assertIsInstance(client.ask("EVAL", script, *keys), Error)
                self.assertEqual(default.ask("GET", "app:k"), b"v")
        self.assertEqual(split.ask("EVAL", "redis.call('set', KEYS[3], 7) return 1", *latched), 1)
        self.assertEqual(default.ask("GET", latched[3]), b"7")
        # Some servers have these globals, and each leads to the real `redis` table.
        hidden = "return server == redis and not (getfenv or setfenv or debug) and 1"
        self.assertEqual(odd.ask("EVAL", hidden, 1, "1"), 1)


class OperatorCommands(harness.Test, Clients):
    def test_only_a_permitted_user_stops_a_pool_or_a_backend(self):
        proxy, _ = self.redis_pool(1)
        client = self.client(proxy.address())
        for words in (["CLIENT", "PAUSE", 9 * 10**18], ["CLIENT", "PAUSE", "1000", "WRITE"], ["PFSELFTEST"]):
            self.assertTrue(is_denied(client.ask(*words)), words)
            self.assertIn(b"EXECABORT", client.ask_all([["MULTI"], words, ["EXEC"]])[2])

    def test_the_proxys_own_commands_need_the_right_to_info(self):
        proxy, _ = self.redis_pool(1, users=USERS)
        self.assertTrue(is_denied(self.client(proxy.address(), "few").ask("QUORATE", "STATUS")))
        self.assertIsInstance(self.client(proxy.address(), "reader").ask("QUORATE", "STATUS"), list)

    def test_an_operator_ends_a_pause(self):
        proxy, _ = self.redis_pool(1, users=USERS)
        client = self.client(proxy.address())
        self.assertIn(b"out of range", client.ask("CLIENT", "PAUSE", 9 * 10**18))
        self.assertEqual(client.ask("CLIENT", "PAUSE", 3_600_000), b"OK")
        client.send("SET", "k", "v")
        wait_until(lambda: proxy.events("pool paused"), "a log line")
        unpause = [QUORATE, "pool", "unpause", "--admin", proxy.admin]
        self.assertEqual(run(*unpause, "-p", "other", env=self.env).returncode, 1)
        self.assertEqual(run(*unpause, env=self.env).returncode, 0)
        self.assertEqual(client.read(), b"OK")


if __name__ == "__main__":
    harness.main()
