"""Many commands on one key of a quorum pool, whose servers answer late. The commands that wait share
commit groups. quorum_commands_test.py compares the replies of all commands in such groups."""

import harness
from harness import slow, wait_until
from harness.distance import Distance
from harness.quorum import MAC_KEY, QuorumTest
from harness.resp import Error, Resp, encode

SCRIPTS = [
    "local n = redis.call('INCR', KEYS[1]) if n == 1 then redis.call('PEXPIRE', KEYS[1], 99000) end return n",
    "return {true, false, 3.5, {ok = 'fine'}, {err = 'MINE nested'}, {ARGV[1]}}",
    "return redis.call('GET', KEYS[1]) == ARGV[1]",
    "redis.setresp(3) return redis.pcall('HGETALL', KEYS[1])['err'] and 1",
    "redis.call('INCRBY', KEYS[1], 10) if ARGV[1] ~= '' then return redis.error_reply('MINE late') end",
    "return redis.call('PTTL', KEYS[1]) > 0 and string.rep('x', 300)",
]


class HotKey(QuorumTest):
    def distant(self, proxies="ab", servers=3, **settings):
        self.distance = self.enterContext(Distance())
        self.servers = [self.redis() for _ in range(servers)]
        self.pool = {"backends": [self.distance.front(one.address) for one in self.servers], "consistency": "quorum"}
        self.pool.update(settings)
        self.members = self.found(proxies, self.pool)
        wait_until(lambda: all(self.serves(one) for one in self.members), "the pool to serve", 30)
        self.distance.delay = 0.005

    def count(self, name):
        return sum(one.proxy.metric(f"quorate_replication_{name}_total") for one in self.members if one.runs())

    def replies(self, address, commands, protocol=2):
        with Resp(address) as client:
            client.ask("HELLO", protocol)
            client.send_raw(b"".join(encode(*words) for words in commands))
            return [client.read_raw() for _ in commands]

    def check_like_a_server(self, commands, protocol=2):
        """One proxy owns the key, and the other one forwards."""
        commands = [("DEL", "k"), *commands]
        plain = self.redis()
        self.replies(plain.address, commands)
        for member in self.members:
            self.replies(member.proxy.address(), commands)  # a new script travels alone
            groups = self.count("commit_groups")
            got = self.replies(member.proxy.address(), commands, protocol)
            self.assertEqual(got, self.replies(plain.address, commands, protocol))
            self.assertGreater(self.count("commit_groups"), groups)

    def test_scripts_and_transactions_keep_their_replies_in_a_group(self):
        self.distant()
        calls = [("EVAL", script, 1, "k", argument) for argument in ("1", "") for script in SCRIPTS]
        transaction = [("MULTI",), ("INCR", "k"), ("LPOP", "k"), ("EXPIRE", "k", 99), ("GET", "k"), ("EXEC",)]
        overflow = [("INCRBY", "k", 2**63 - 1), ("INCRBY", "k", 2**62), ("RPUSH", "k", "x"), ("TTL", "k")]
        for protocol in (2, 3):
            self.check_like_a_server([*calls, *transaction, *overflow], protocol)

    def test_the_scripts_of_a_restricted_user_share_groups(self):
        self.distant("a", users="user default on nopass ~* &* +@all\nuser app on >secret ~* &* +@all -@dangerous")
        with Resp(self.members[0].proxy.address()) as client:
            client.ask("AUTH", "app", "secret")
            client.ask("EVAL", SCRIPTS[0], 1, "k")
            self.assertEqual(client.ask_all([("EVAL", SCRIPTS[0], 1, "k")] * 20), list(range(2, 22)))
        wait_until(lambda: self.count("commit_groups") > 0, "a group")

    def test_watch_sees_whether_a_group_has_made_its_absent_key(self):
        self.distant("a")
        address = self.members[0].proxy.address()
        idle, make = ("EVAL", "return 1", 1, "k"), ("EVAL", "return redis.call('INCR', KEYS[1])", 1, "k")
        with Resp(address) as watcher, Resp(address) as other:
            other.ask_all([idle, make, ("DEL", "k")])  # a new script travels alone
            for script, result in ((idle, []), (make, None)):
                watcher.ask("WATCH", "k")
                other.ask_all([("DEL", "k"), script, ("DEL", "k")])
                self.assertEqual(watcher.ask_all([("MULTI",), ("EXEC",)])[-1], result)

    def test_large_replies_and_the_order_of_fields_survive_a_group(self):
        self.distant()
        pushes = [("RPUSH", "k", b"%d" % number * 9000) for number in range(20)]
        self.check_like_a_server([*pushes, *[("LRANGE", "k", 0, -1), ("LPOP", "k"), ("BLPOP", "k", 1)] * 10])
        fields = [("HSET", "k", f"field{number * 7 % 20}", number) for number in range(20)]
        self.check_like_a_server([*fields, ("HGETALL", "k"), ("HMGET", "k", "none", "field7")], 3)

    def test_full_servers_refuse_the_pushes_of_a_group_and_serve_its_pops(self):
        self.distant("a")
        with Resp(self.members[0].proxy.address()) as client:
            client.ask("RPUSH", "k", *range(10))
            for server in self.servers:
                with Resp(server.address) as direct:
                    direct.ask("CONFIG", "SET", "maxmemory", 1)
            replies = client.ask_all([("LPOP", "k"), ("RPUSH", "k", "x")] * 5)
            self.assertEqual(replies[::2], [b"%d" % number for number in range(5)])
            self.assertTrue(all(isinstance(one, Error) and one.startswith(b"OOM") for one in replies[1::2]), replies)
            self.assertEqual(client.ask("LLEN", "k"), 5)

    def test_a_read_that_passes_other_writes_keeps_its_place_in_its_own_pipeline(self):
        self.distant("a")
        address = self.members[0].proxy.address()
        with Resp(address) as writer, Resp(address) as reader:
            writer.ask("SET", "k", 0)
            for _ in range(20):
                writer.send("INCR", "k")
                before, written, after = reader.ask_all([("GET", "k"), ("INCRBY", "k", 1000), ("GET", "k")])
                self.assertLessEqual(int(before) + 1000, written)
                self.assertLessEqual(written, int(after))
                writer.read()

    def test_a_new_proxy_is_refused_once_by_each_owner(self):
        self.distant("abc")
        self.distance.delay = 0
        wait_until(
            lambda: sum(one.proxy.metric("quorate_replication_owned_slots") for one in self.members) == 4096, "owners"
        )
        sidecar = self.join("sidecar", self.members, self.pool, role="observer").proxy
        sidecar.wait_until_ready()
        with Resp(sidecar.address()) as client:
            for number in range(300):
                self.assertEqual(client.ask("SET", f"key{number}", 1), b"OK")
        self.assertLess(sidecar.metric("quorate_replication_forwards_total"), 330)

    def check_history(self, kinds):
        record = self.record(self.members, clients=12, keys=len(kinds), kinds=kinds, pause=0, new_keys_every=0.25)
        for _ in range(2):
            for member in self.members:  # the keys change, so each proxy owns some of them
                self.go_on(record)
                self.assertGreater(self.count("commit_groups"), 0)
                member.kill()
                self.go_on(record)
                member.start().proxy.wait_until_ready()
        self.servers[0].kill()
        self.go_on(record)
        self.settle(record)

    @slow
    def test_the_history_of_hot_keys_is_linearizable_while_owners_and_a_server_are_killed(self):
        self.distant("abc")
        self.check_history(("counter", "log"))

    @slow
    def test_the_same_in_a_byzantine_pool(self):
        self.distant("abc", 4, consistency="byzantine", replicas=4, mac_key=MAC_KEY)
        self.check_history(("counter", "register"))


if __name__ == "__main__":
    harness.main()
