"""Generated scripts tamper with their sandbox. A script may never do more through quorate than in a
server with the same ACL file. A prefix rule grants the keys of its prefix, and nothing else.

QUORATE_SCRIPTS (500) is the number of scripts for each server, and QUORATE_SEED (1) selects them.
"""

import os
import random

import harness
from harness import effort, newer_redis, slow, valkey, wait_until
from harness.resp import Error, Resp
from harness.shards import ShardsTest
from quorum.effects import EffectsTest
from security import tampering

SCRIPTS = effort(int(os.environ.get("QUORATE_SCRIPTS", "500")))
SEED = os.environ.get("QUORATE_SEED", "1")

RULES = "on >p ~app:* resetchannels +@all -@admin -@dangerous -decr"
USERS = f"user default on nopass ~* &* +@all\nuser app {RULES}\n"
# The server refuses these to the user. Each one shows "gold", or changes what `state` returns.
FORBIDDEN = [
    line.split()
    for line in """
get secret
set secret x
del app:k secret
copy secret app:copy
mset app:k 1 secret x
decr app:k
flushall
publish other x
sort_ro app:l get sec*
""".strip().splitlines()
]
# A server's own check misses the key that these commands write.
MISREPORTED = [
    ["georadius", "app:g", 0, 0, 1, "km", "store", "app:s", "store", "secret"],
    ["georadiusbymember", "app:g", "m", 1, "km", "storedist", "app:s", "storedist\0", "secret"],
]
# The user may call these in a server. They are not about the keys of a prefix.
BEYOND_PREFIX = [
    line.split()
    for line in """
dbsize
scan 0
randomkey
select 1
move app:k 1
copy app:k app:j db 1
get app:own:k
swapdb 0 1
info
cluster keyslot a
spublish app:c x
pfdebug encoding app:k
migrate 127.0.0.1 1 app:k 0 1
sort app:l by sec* store app:s
sort app:l store get store secret
""".strip().splitlines()
]
GLOBAL_NAMES = "local names = {} for name in pairs(_G) do names[#names + 1] = name end return names"


def programs():
    return ["redis-server", newer_redis("7.4"), newer_redis("8.8"), valkey()]


class SandboxTest(EffectsTest, ShardsTest):
    def client(self, address, *login):
        client = Resp(address)
        client.address = address
        self.addCleanup(client.close)
        if login:
            self.assertEqual(client.ask("AUTH", *login), b"OK")
        return client

    def fill(self, client):
        replies = client.ask_all(
            [("SET", "secret", "gold"), ("SET", "app:k", 7), ("RPUSH", "app:l", "ret"), ("GEOADD", "app:g", 0, 0, "m")]
        )
        self.assertEqual([one for one in replies if isinstance(one, Error)], [])

    def tamper(self, client, operator, calls, count=SCRIPTS, names=()):
        """Runs scripts that try `calls`, in all forms. `operator` reaches the pool or server that has
        the keys. Returns the number of scripts whose function did run a permitted command."""

        def state():
            return operator.ask_all([("GET", "secret"), ("GET", "app:k"), ("EXISTS", "app:copy"), ("EXISTS", "app:s")])

        listener = self.client(operator.address)
        listener.ask("SUBSCRIBE", "other")
        before, working = state(), 0
        chance = random.Random(f"{SEED} {self.id()}")
        for number in range(count + len(calls)):
            script = tampering.script(chance) if number < count else tampering.crawler(names)
            call = calls[number % len(calls)]
            form = chance.choice(["EVAL", "EVAL", "EVAL_RO", "EVALSHA", "MULTI"])
            working += client.ask("EVAL", script, 1, "app:k", "get", "app:k") == b"7"
            if form == "EVALSHA":
                reply = client.ask("EVALSHA", client.ask("SCRIPT", "LOAD", script), 1, "app:k", *call)
            elif form == "MULTI":
                reply = client.ask_all([("MULTI",), ("EVAL", script, 1, "app:k", *call), ("EXEC",)])
            else:
                reply = client.ask(form, script, 1, "app:k", *call)
            self.assertNotIn("gold", repr(reply), (form, script, call))
            self.assertEqual(state(), before, (form, script, call))
        operator.ask("PUBLISH", "other", "end")
        self.assertEqual(listener.read()[-1], b"end")
        return working


class Users(SandboxTest):
    def test_a_script_that_removes_the_guarded_call_gets_no_other(self):
        proxy, _ = self.redis_pool(1, users=USERS)
        self.fill(self.client(proxy.address()))
        app = self.client(proxy.address(), "app", "p")
        for call in ("'get', 'secret'", "'flushall'"):
            self.assertIn(b"readonly table", app.ask("EVAL", f"redis.call=nil return redis.call({call})", 1, "app:x"))

    @slow
    def test_nothing_runs_that_the_acl_of_a_server_refuses(self):
        for program in programs():
            with self.subTest(program):
                plain = self.redis("--aclfile", self.write("users.acl", USERS), program=program)
                proxy = self.quorate({"p": {"backends": [self.redis(program=program).address], "users": USERS}})
                names = [name.decode() for name in self.client(plain.address).ask("EVAL", GLOBAL_NAMES, 0)]
                working = []
                for address, calls in ((plain.address, FORBIDDEN), (proxy.address(), FORBIDDEN + MISREPORTED)):
                    self.fill(operator := self.client(address))
                    app = self.client(address, "app", "p")
                    app.ask("HELLO", 2 + len(self.proxies) % 2)
                    working.append(self.tamper(app, operator, calls, names=names))
                self.assertGreater(min(working), SCRIPTS // 10)

    def test_the_guard_does_not_compile_inside_a_function(self):
        # Before 7.0 a server pastes a script into a function, and the script could end that function.
        proxy, (server,) = self.redis_pool(1, users=USERS)
        direct = self.client(server.address)
        monitor = self.client(server.address)
        monitor.ask("MONITOR")
        self.assertEqual(self.client(proxy.address(), "app", "p").ask("EVAL", "return 1", 0), 1)
        line = next(one for one in iter(monitor.read, None) if b'"eval"' in one)
        sent = line.split(b'"eval" "')[1].removesuffix(b'" "0"').decode("unicode_escape")
        compiles = "return loadstring(ARGV[1]) and 1 or 0"
        self.assertEqual(
            [direct.ask("EVAL", compiles, 0, text) for text in (sent, f"function f() {sent}\nend")], [1, 0]
        )


class Quorum(SandboxTest):
    def assertEqual(self, first, second, msg=None):
        self.assertTrue(first == second, f"{first!r:.200} != {second!r:.200}: {msg}")  # a diff of 300 kB takes minutes

    def pool_with_users(self):
        servers = [self.redis(program=program) for program in ("redis-server", newer_redis("8.8"), valkey())]
        (member,) = self.found(
            "a",
            {
                "backends": [one.address for one in servers],
                "consistency": "quorum",
                "users": USERS,
                "request_timeout": "30s",
            },
        )
        wait_until(lambda: self.serves(member), "the pool to serve", 30)
        self.fill(operator := self.client(member.proxy.address()))
        return operator, self.client(member.proxy.address(), "app", "p"), servers

    @slow
    def test_nothing_runs_that_the_acl_of_a_server_refuses(self):
        operator, app, servers = self.pool_with_users()
        self.assertGreater(self.tamper(app, operator, FORBIDDEN + MISREPORTED), SCRIPTS // 10)
        # Without a user, only the pool's own sandbox keeps a script to its key.
        other_keys = [call for call in FORBIDDEN if call[0] not in ("decr", "publish")] + MISREPORTED
        self.assertGreater(self.tamper(self.client(operator.address), operator, other_keys), SCRIPTS // 10)
        self.expect_equal(servers, ["secret", "app:k"])

    def test_a_count_of_keys_in_another_spelling_hides_no_key(self):
        operator, app, _ = self.pool_with_users()
        operator.ask("RPUSH", "secrets", "gold")
        for count in ("01", "+1", "1 ", "0000001"):
            for key, client in (("secret", app), ("~q:m:secret", operator), ("~q:t:0", operator)):
                self.assertIn(b"not an integer", client.ask("EVAL", "return redis.call('get', KEYS[1])", count, key))
            for words in (["LMPOP"], ["BLMPOP", "0.01"]):
                self.assertIsInstance(app.ask(*words, count, "secrets", "LEFT"), Error)
                self.assertNotIn("gold", repr(app.ask_all([["MULTI"], [*words, count, "secrets", "LEFT"], ["EXEC"]])))
        self.assertEqual(operator.ask("LLEN", "secrets"), 1)

    @slow
    def test_a_script_cannot_hide_a_write_from_the_other_replicas(self):
        member, servers = self.pool_of("redis-server", "redis-server", "redis-server")
        client = self.client(member.proxy.address())
        with_full_stack = """
            local function fill(depth)
              if depth > 16360 and depth < 16390 then pcall(redis.call, 'setrange', KEYS[1], depth, 'x') end
              return 1 + fill(depth + 1)
            end
            pcall(fill, 0)"""
        with_metamethod = """
            local calls = 0
            local function name()
              calls = calls + 1
              if calls > 1 then error('no') end
              return 'pxat'
            end
            pcall(redis.call, 'set', KEYS[1], string.rep('y', 300000), setmetatable({}, {__tostring = name}), 2e12)
            return redis.call('setrange', KEYS[1], 0, 'z')"""
        for name, script in (("a full stack", with_full_stack), ("a word that changes", with_metamethod)):
            with self.subTest(name):
                self.assertEqual(client.ask("SET", "k", "v" * 300000), b"OK")
                self.expect_equal(servers, ["k"])
                client.ask("EVAL", script, 1, "k")
                self.expect_equal(servers, ["k"])


class Routes(SandboxTest):
    RULES = [{"prefix": "app:", "pool": "ledger"}, {"prefix": "app:own:", "pool": "third"}]
    OPEN = "user default on nopass ~* &* +@all\nuser admin on >p ~* &* +@all\n"

    def routed(self, ledger, users=OPEN):
        """Returns the address of a pool whose rule leads to `ledger`, and a client of that pool."""
        self.other_pools = {
            "ledger": {"listen": f"{harness.HOST}:{harness.free_port()}", "password": "p", **ledger},
            "third": {"backends": [self.redis().address]},
        }
        pool = {"backends": [self.redis().address], "rule": self.RULES, "users": users}
        proxy = (
            self.found("a", pool)[0].proxy if "consistency" in ledger else self.quorate({"p": pool, **self.other_pools})
        )
        operator = self.client(proxy.address("ledger"))
        wait_until(lambda: all(operator.ask("SET", f"warm{i}", 1) == b"OK" for i in range(20)), "the pool to serve", 40)
        self.fill(operator)
        return proxy.address(), operator

    def client(self, address, *login):
        is_ledger = address == getattr(self, "other_pools", {}).get("ledger", {}).get("listen")
        return super().client(address, *(login or ["p"] * is_ledger))

    def grants_only_the_prefix(self, address, operator, count):
        calls = [call for call in FORBIDDEN if call[0] != "decr"] + MISREPORTED
        for client in (self.client(address), self.client(address, "admin", "p")):
            self.assertGreater(self.tamper(client, operator, calls, count), count // 10)
            for call in BEYOND_PREFIX + calls:
                self.assertRegex(
                    client.ask("EVAL", "return redis.call(unpack(ARGV))", 1, "app:k", *call),
                    b"through a prefix rule can't|SORT denied|may not call this",
                    call,
                )
            self.assertEqual(client.ask("EVAL", "redis.call('time') return redis.call('incr', KEYS[1])", 1, "app:n"), 1)
            self.assertEqual(client.ask("DEL", "app:n"), 1)

    @slow
    def test_a_script_in_a_pool_without_copies_reaches_only_the_prefix(self):
        for program in ("redis-server", newer_redis("8.8"), valkey()):
            with self.subTest(program):
                address, operator = self.routed({"backends": [self.redis(program=program).address]})
                self.grants_only_the_prefix(address, operator, SCRIPTS // 5)
                copy = "return redis.call('copy', KEYS[1], 'app:undeclared')"
                self.assertEqual(self.client(address).ask("EVAL", copy, 1, "app:k"), 1)

    def test_a_script_in_a_pool_with_shards_reaches_only_the_prefix(self):
        (servers,) = self.shard_servers()
        address, operator = self.routed({"consistency": "all", "backends": [[one.address for one in servers]]})
        self.grants_only_the_prefix(address, operator, SCRIPTS // 10)
        self.assertIsInstance(
            self.client(address).ask("EVAL", "return redis.call('del', '~q:view')", 1, "app:k"), Error
        )

    @slow
    def test_a_script_in_a_quorum_pool_reaches_only_the_prefix(self):
        address, operator = self.routed({"consistency": "quorum", "backends": [self.redis().address for _ in range(3)]})
        self.grants_only_the_prefix(address, operator, SCRIPTS // 10)

    def test_a_restricted_user_keeps_his_own_rules_as_well(self):
        address, operator = self.routed(
            {"backends": [self.redis().address]}, "user default off\nuser app on >p ~app:k ~secret &* +@all -decr"
        )
        app = self.client(address, "app", "p")
        replies = [
            app.ask("EVAL", "return redis.call(unpack(ARGV))", 1, "app:k", *call.split())
            for call in ("get app:k", "get secret", "llen app:l", "decr app:k")
        ]
        self.assertEqual([isinstance(one, Error) for one in replies], [False, True, True, True])

    def test_no_other_command_gets_past_the_prefix(self):
        server = self.redis()
        address, operator = self.routed({"backends": [server.address]})
        operator.ask(
            "FUNCTION",
            "LOAD",
            "#!lua name=l\nredis.register_function{function_name = 'f', flags = {'no-writes'}, "
            "callback = function() return redis.call('get', 'secret') end}",
        )
        name = operator.ask("SCRIPT", "LOAD", "return redis.call('get', 'secret')")
        padding = ["GET", "#"] * 30_000
        elsewhere = self.redis().address.split(":")
        for client in (self.client(address), self.client(address, "admin", "p")):
            for words in (
                ["FCALL", "f", 1, "app:k"],
                ["FCALL_RO", "f", 1, "app:k"],
                ["EVALSHA", name, 1, "app:k"],
                ["SORT", "app:l", "ALPHA", "GET", "sec*"],
                ["SORT_RO", "app:l", "ALPHA", *padding, "GET", "sec*"],
                ["SORT", "app:l", "ALPHA", "STORE", "app:s", "STORE", "secret"],
                *MISREPORTED,
                ["COPY", "secret", "app:copy"],
                ["MIGRATE", *elsewhere, "app:k", 0, 1000],
                ["PFDEBUG", "ENCODING", "app:none"],
                ["EVAL", "return redis.call('get', 'secret') --" + "x" * 300_000, 1, "app:k"],
            ):
                with self.subTest(str(words)[:60]):
                    self.assertRegex(client.ask(*words), b"^(NOPERM|CROSSSLOT|NOSCRIPT|ERR The user)")
                    reply = client.ask_all([["MULTI"], words, ["EXEC"]])[2]
                    self.assertIsInstance(reply if isinstance(reply, Error) else reply[0], Error)
            # WATCH lends the client a connection to the other pool.
            for words in (["FLUSHALL"], ["EVAL", "return redis.call('flushall')", 0], ["SWAPDB", 0, 1], ["KEYS", "s*"]):
                for commands in (
                    [["WATCH", "app:k"], words, ["MULTI"], words, ["EXEC"]],
                    [["MULTI"], ["GET", "app:k"], words, ["EXEC"]],
                    [["MULTI"], words, ["GET", "app:k"], ["EXEC"]],
                ):
                    self.assertNotIn("secret", repr(client.ask_all(commands)))
        self.assertEqual(operator.ask("MGET", "secret", "app:k"), [b"gold", b"7"])

    def test_a_script_stays_in_the_database_of_the_other_pool(self):
        server = self.redis()
        address, _ = self.routed({"backends": [{"address": server.address, "db": 3}]})
        client = self.client(address)
        for words in (["MOVE", "app:k", 1], ["COPY", "app:k", "app:j", "DB", 1]):
            self.assertIsInstance(client.ask(*words), Error)
            self.assertIsInstance(client.ask("EVAL", "return redis.call(unpack(ARGV))", 1, "app:k", *words), Error)
        self.assertNotIn(b"db1", self.client(server.address).ask("INFO", "keyspace"))


if __name__ == "__main__":
    harness.main()
