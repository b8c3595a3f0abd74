"""Commands that use keys which they do not name: the patterns of SORT, and scripts."""

import harness
from harness import HOST, free_port, newer_redis, slow, wait_until
from resp import Error, Resp

DATA = [("RPUSH", "{t}list", 1, 2, 3), ("MSET", "{t}w_1", 30, "{t}w_2", 20, "{t}w_3", 10),
        ("HSET", "x{t}h_1", "f", "one"), ("RPUSH", "t", 1, 2, 3)]
SORTS = [line.split() for line in """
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
""".strip().splitlines()]


class Sort(harness.Test):
    @slow
    def test_several_backends_refuse_the_patterns_that_a_redis_cluster_refuses(self):
        node = self.redis("--cluster-enabled", "yes", "--cluster-port", str(free_port()),
                          "--cluster-announce-ip", HOST, program=newer_redis("8.8"))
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


class Scripts(harness.Test):
    def counted(self, proxy, client, *calls):
        """Returns how many of the calls name no key, and how many show an undeclared key."""
        def figures():
            return [proxy.metric(f"quorate_scripts_{name}_keys_total")
                    for name in ("without", "with_undeclared")]
        before = figures()
        client.ask_all(calls)
        return [after - earlier for after, earlier in zip(figures(), before)]

    def test_scripts_that_may_use_keys_of_another_backend_are_counted(self):
        proxy, _ = self.redis_pool()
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
                ([0, 0], get("ARGV[1] .. math.random(9)"), 1, "{q}:wait", "{q}:")):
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
