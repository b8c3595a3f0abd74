"""Commands that use keys which they do not name: the patterns of SORT, and scripts."""

import harness
from harness import HOST, free_port, newer_redis, slow, wait_until
from harness.resp import Error, Resp

DATA = [
    ("RPUSH", "{t}list", 1, 2, 3),
    ("MSET", "{t}w_1", 30, "{t}w_2", 20, "{t}w_3", 10),
    ("HSET", "x{t}h_1", "f", "one"),
    ("RPUSH", "t", 1, 2, 3),
]
SORTS = [
    line.split()
    for line in """
    {t}list BY nosort
    {t}list GET # DESC
    {t}list BY {t}w_* GET {t}w_* GET x{t}h_*->f
    t BY {t}w_*
    {t}list BY w_*
    {t}list by nosort get w_*
    {t}list BY {t}w_* GET # GET {u}w_*
    {t}list BY *{t}
    {t}list BY {t*}
    {t}list BY {}{t}*
    {t}list LIMIT 0 1 ALPHA GET *
    t BY t*
""".strip().splitlines()
]


class Sort(harness.Test):
    @slow
    def test_several_backends_refuse_the_patterns_that_a_redis_cluster_refuses(self):
        node = self.redis(
            "--cluster-enabled",
            "yes",
            "--cluster-port",
            str(free_port()),
            "--cluster-announce-ip",
            HOST,
            program=newer_redis("8.8"),
        )
        cluster = self.enterContext(Resp(node.address))
        cluster.ask("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        client = self.enterContext(Resp(self.redis_pool()[0].address()))
        wait_until(lambda: b"cluster_state:ok" in cluster.ask("CLUSTER", "INFO"), "the cluster")
        for one in (cluster, client):
            one.ask_all(DATA)
        for words in SORTS:
            for call in (["SORT", *words], ["SORT_RO", *words], ["SORT", *words, "STORE", "{t}out"]):
                want, got = cluster.ask(*call), client.ask(*call)
                executed = client.ask_all([["MULTI"], call, ["EXEC"]])[2]
                if isinstance(want, Error):
                    self.assertEqual(got.split()[:6], want.split()[:6], call)
                    self.assertRegex(executed, b"^EXECABORT")
                else:
                    self.assertEqual([got, executed], [want, [want]], call)
            self.assertEqual(*[one.ask("LRANGE", "{t}out", 0, -1) for one in (client, cluster)])

    def test_one_backend_takes_every_pattern(self):
        client = self.enterContext(Resp(self.redis_pool(1)[0].address()))
        client.ask_all([("RPUSH", "list", 1, 2), ("MSET", "w_1", 20, "w_2", 10)])
        self.assertEqual(client.ask("SORT", "list", "BY", "w_*", "GET", "w_*"), [b"10", b"20"])

    def test_a_renamed_sort_is_refused_too(self):
        servers = [self.redis("--rename-command", "SORT", "ORDER") for _ in range(2)]
        proxy = self.quorate({"p": {"backends": [one.address for one in servers]}})
        client = self.enterContext(Resp(proxy.address()))
        self.assertEqual(client.ask("ORDER", "list", "BY", "nosort"), [])
        self.assertRegex(client.ask("ORDER", "list", "BY", "w_*"), b"^ERR BY option of SORT denied")

    def test_a_pattern_needs_the_hash_tag_of_its_own_pool(self):
        client = self.enterContext(Resp(self.redis_pool(hash_tag="<>")[0].address()))
        self.assertEqual(client.ask("SORT", "<t>list", "BY", "<t>*"), [])
        self.assertRegex(client.ask("SORT", "{t}list", "BY", "{t}*"), b"^ERR BY option of SORT denied")


NON_LOCAL = b"Script attempted to access a non local key"
ANY_CALL = "return redis.call(unpack(ARGV))"
LOCAL_CALLS = [
    "SET {t}a 1",
    "GET t",
    "DEL {t}a x{t}b",
    "MSET {t}a 1 {t}b 2",
    "RENAME {t}a {t}c",
    "PING",
    "ZUNIONSTORE {t}z 1 {t}y",
    "OBJECT ENCODING {t}b",
    "SORT {t}l BY {t}w_* GET #",
    "KEYS {t}b*",
    "PUBLISH channel m",
]
OTHER_CALLS = [
    "SET a 1",
    "GET {}{t}",
    "GET {u}{t}",
    "DEL {t}a b",
    "MSET {t}a 1 b 2",
    "RENAME {t}b c",
    "ZUNIONSTORE {t}z 1 y",
    "OBJECT ENCODING b",
    "SORT {t}l BY w_*",
    "SORT {t}l STORE out",
    "KEYS t*",
    "KEYS ?{t}",
    "SCAN 0",
    "DBSIZE",
    "FLUSHDB",
]


class PlacementGuard(harness.Test):
    def connect(self, servers=None, **pool):
        self.servers = servers or [self.redis() for _ in range(3)]
        proxy = self.quorate({"p": {"backends": [one.address for one in self.servers], **pool}})
        return self.enterContext(Resp(proxy.address()))

    def check_calls(self, client, functions=True):
        for line in LOCAL_CALLS + OTHER_CALLS:
            spelled = f"return redis.pcall({str(line.split())[1:-1]})"
            calls = [
                ("EVAL", ANY_CALL),
                ("EVAL", "#!lua\n" + spelled),
                ("EVALSHA", client.ask("SCRIPT", "LOAD", spelled)),
            ]
            if functions:
                code = (
                    f"#!lua name=l\nredis.register_function('f', function() {spelled} end)\n"
                    f"redis.register_function{{function_name='g', callback=function(_, ARGV) {ANY_CALL} end}}"
                )
                self.assertEqual(client.ask("FUNCTION", "LOAD", "REPLACE", code), b"l")
                self.assertEqual(client.ask("FUNCTION", "LIST", "WITHCODE")[0][-1], code.encode())
                calls += [("FCALL", "f"), ("FCALL", "g")]
            for start in calls:
                call, reset = (*start, 1, "{t}k", *line.split()), ("SET", "{t}a", 1)
                replies = client.ask_all([reset, call, reset, ["MULTI"], call, ["EXEC"]])
                for reply in (replies[1], replies[5][0]):
                    if line in OTHER_CALLS:
                        self.assertIn(NON_LOCAL, reply, call)
                    else:
                        self.assertNotIsInstance(reply, Error, call)
        self.assertEqual(sorted(client.ask("KEYS", "*")), [b"{t}a", b"{t}b", b"{t}c"])

    def test_a_call_fails_unless_its_keys_have_the_hash_tag_of_a_declared_key(self):
        self.check_calls(self.connect())

    @slow
    def test_newer_servers_and_a_restricted_user(self):
        for program in (newer_redis("8.8"), harness.valkey()):
            self.check_calls(self.connect([self.redis(program=program) for _ in range(2)]))
        self.check_calls(self.connect(users="user default on nopass ~* &* +@all -append"), functions=False)

    def test_a_script_that_uses_only_its_keys_is_not_changed(self):
        client, call = self.connect(), ("EVAL", "\nreturn redis.call('INCRBY', KEYS[1], 'x')", 1, "k")
        with Resp(self.servers[0].address) as server:
            self.assertEqual(client.ask(*call), server.ask(*call))  # the error has the SHA1 and the line

    def test_a_script_without_keys_runs_where_its_key_lives(self):
        client = self.connect()
        for i in range(20):
            self.assertEqual(
                client.ask_all(
                    [
                        ("EVAL", "return redis.call('INCR', ARGV[1]) + #KEYS", 0, f"k{i}"),
                        ("GET", f"k{i}"),
                        ("EVAL", ANY_CALL, 0, "INCR", f"{{{i}}}"),
                        ("GET", f"{{{i}}}"),
                    ]
                ),
                [1, b"1"] * 2,
            )
        self.assertIn(NON_LOCAL, client.ask("EVAL", ANY_CALL, 0, "GET", "k"))

    def test_evalsha_needs_a_script_that_the_proxy_has_seen(self):
        first = self.connect()
        name = first.ask("SCRIPT", "LOAD", ANY_CALL)
        call = ("EVALSHA", name, 1, "k", "INCR", "k")
        second = self.connect(self.servers)
        self.assertRegex(second.ask(*call), b"^NOSCRIPT")
        self.assertEqual(second.ask("SCRIPT", "EXISTS", name), [0])
        self.assertEqual(self.connect(self.servers, check_script_keys=False).ask(*call), 1)
        self.assertEqual(first.ask(*call), 2)
        second.ask("SCRIPT", "FLUSH")
        self.assertEqual(first.ask(*call), 3)
        first.ask("SCRIPT", "FLUSH")
        self.assertRegex(first.ask(*call), b"^NOSCRIPT")
        self.assertEqual(first.ask_all([("EVAL", ANY_CALL, *call[2:]), call]), [4, 5])

    def test_a_key_that_a_rule_puts_into_another_pool_is_not_local(self):
        proxy = self.quorate(
            {
                "p": {"backends": [self.redis().address], "rule": [{"prefix": "o:", "pool": "o"}]},
                "o": {"backends": [self.redis().address]},
            }
        )
        with Resp(proxy.address()) as client:
            self.assertEqual(client.ask("EVAL", ANY_CALL, 1, "k", "INCR", "other"), 1)
            self.assertIn(NON_LOCAL, client.ask("EVAL", ANY_CALL, 1, "k", "INCR", "o:k"))


class Scripts(harness.Test):
    def counted(self, proxy, client, *calls):
        """Returns how many of the calls name no key, and how many show an undeclared key."""

        def figures():
            return [proxy.metric(f"quorate_scripts_{name}_keys_total") for name in ("without", "with_undeclared")]

        before = figures()
        client.ask_all(calls)
        return [after - earlier for after, earlier in zip(figures(), before)]

    def test_scripts_that_may_use_keys_of_another_backend_are_counted(self):
        proxy, _ = self.redis_pool(check_script_keys=False)
        client = self.enterContext(Resp(proxy.address()))
        get = "return redis.call('GET', %s)".__mod__
        sort = "return redis.call('SORT_RO', KEYS[1], %s)".__mod__
        for want, script, *words in (
            ([0, 1], sort("'BY', 'w_*', 'GET', 'w_*'"), 1, "k"),
            ([0, 1], sort("'LIMIT', 0, 1, 'GET', ARGV[1]"), 1, "{k}", "*{k}"),
            ([0, 0], sort("'BY', 'nosort', 'GET', '#'"), 1, "k"),
            ([0, 0], sort("'BY', KEYS[1] .. ':w_*->f'"), 1, "{k}"),
            ([1, 0], "return 1", 0),
            ([1, 1], get("'other'"), 0),
            ([0, 0], get("KEYS[1]"), 1, "k"),
            ([0, 1], get("ARGV[1]"), 1, "k", "other"),
            ([0, 0], get("ARGV[1]"), 1, "k", "k"),
            ([0, 1], get("KEYS[1] .. ':more'"), 1, "k"),
            ([0, 0], get("KEYS[1] .. ':more'"), 1, "{k}"),
            ([0, 1], get("'user:' .. math.random(9)"), 1, "k"),
            ([0, 0], get("ARGV[1] .. math.random(9)"), 1, "{q}:wait", "{q}:"),
        ):
            sha = client.ask("SCRIPT", "LOAD", script)
            for call in (["EVAL", script, *words], ["EVALSHA_RO", sha, *words]):
                self.assertEqual(self.counted(proxy, client, call), want, call)
                self.assertEqual(self.counted(proxy, client, ["MULTI"], call, ["EXEC"]), want, call)
        self.assertEqual(self.counted(proxy, client, ["FCALL", "f", 0], ["FCALL", "f", 1, "k"]), [1, 0])

    def test_with_one_backend_nothing_is_counted(self):
        proxy, _ = self.redis_pool(1)
        client = self.enterContext(Resp(proxy.address()))
        self.assertEqual(self.counted(proxy, client, ["EVAL", "return redis.call('GET', 'k')", 0]), [0, 0])


if __name__ == "__main__":
    harness.main()
