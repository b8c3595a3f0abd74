"""The commands of Redis 7.4, Redis 8.8, Valkey 9.1 and modules, which the built-in table lacks or
describes otherwise. Most tests make the same calls on a server and through quorate."""

import os

import harness
from harness import newer_redis, slow, valkey, wait_until
from harness.quorum import QuorumTest
from harness.resp import Error, Resp

MODULE = os.path.join(os.path.dirname(harness.QUORATE), "libprobe_module.so")
OPERATOR = "user default on nopass ~* &* +@all"
ARITY = b"ERR wrong number of arguments for 'zrank' command"

# A server that lacks a command or an option refuses it, and that reply is compared, too.
CALLS = [
    line.split()
    for line in """
    ZADD {t}z 1.5 a 2 b
    ZRANK {t}z b WITHSCORE
    ZREVRANK {t}z b WITHSCORE
    ZRANK {t}z none WITHSCORE
    ZRANK {t}z b WITHSCORE more
    ZRANK {t}z
    ZSCAN {t}z 0 NOSCORES
    ZUNION 1 {t}z AGGREGATE COUNT WITHSCORES
    SET {t}s old
    SET {t}s new IFEQ old GET
    SET {t}s newer IFNE new
    GET {t}s more
    BITOP DIFF {t}d {t}s {t}none
    DIGEST {t}s
    DELIFEQ {t}d other
    DELEX {t}d IFEQ other
    INCREX {t}n
    MSETEX 2 {t}a 1 {t}b 2 EX 1000
    HSET {t}h f 1 g 2
    HSCAN {t}h 0 NOVALUES
    HEXPIREAT {t}h 4000000000 FIELDS 1 f
    HEXPIRETIME {t}h FIELDS 2 f g
    HGETEX {t}h PERSIST FIELDS 1 f
    HGETDEL {t}h FIELDS 1 g
    XADD {t}x 1-1 f v
    XADD {t}x KEEPREF 2-1 f v
    XREAD STREAMS {t}x +
    XGROUP CREATE {t}x g 0
    XREADGROUP GROUP g c CLAIM 100000 STREAMS {t}x >
    XACKDEL {t}x g IDS 1 1-1
    XINFO OTHER {t}x
    ARSET {t}r 0 a
    ARGET {t}r 0
    VADD {t}v VALUES 2 1 0 a
    VCARD {t}v
    OBJECT ENCODING {t}z more
    NOSUCH {t}z
""".strip().splitlines()
]
KEYLESS_CALLS = [
    ("COMMAND", "GETKEYS", "GET"),
    ("COMMAND", "GETKEYSANDFLAGS", "PING"),
    ("CLUSTER", "MYSHARDID"),
    ("CLUSTER", "OTHER"),
    ("SCRIPT", "SHOW", "0" * 40),
    ("SCRIPT", "SHOW"),
    ("COMMANDLOG", "OTHER"),
    ("CONFIG", "OTHER"),
    ("HEXPIRE",),
    ("READONLY",),
    ("READWRITE",),
    ("CLUSTER", "KEYSLOT", "k"),
    ("ASKING",),
    ("MULTI",),
    ("MULTI",),
    ("WATCH", "k"),
    ("EXEC",),
    ("MULTI",),
    ("SAVE",),
    ("EXEC",),
    ("WAITAOF", 0, 0, 0),
    ("WAITAOF", 1, 0, 0),
    ("WAITAOF", 0, "x", 0),
    ("WAITAOF", 0, 0, -1),
]


def programs():
    return ["redis-server", newer_redis("7.4"), newer_redis("8.8"), valkey()]


def calls_on(tag):
    return [[word.replace("{t}", "{%s}" % tag) for word in call] for call in CALLS]


class NewerTest(harness.Test):
    def client(self, address, protocol=2):
        client = Resp(address)
        self.addCleanup(client.close)
        if protocol == 3:
            client.ask("HELLO", 3)
        return client

    def in_front_of(self, servers, **settings):
        return self.quorate({"p": {"backends": [one.address for one in servers], **settings}})

    def assert_same(self, server, proxy, calls):
        for call in calls:
            self.assertEqual(proxy.ask_raw(*call), server.ask_raw(*call), call)

    def assert_same_on_tag(self, server, proxy, tag):
        """Compares CALLS one by one, and each in a transaction."""
        self.assert_same(server, proxy, calls_on(tag))
        for client in (server, proxy):
            client.ask("FLUSHALL")
        for call in calls_on(tag):
            self.assert_same(server, proxy, [["MULTI"], call, ["EXEC"]])


class SameReplies(NewerTest):
    @slow
    def test_one_backend_and_three_reply_like_the_server(self):
        for program in programs():
            alone, *servers = [self.redis(program=program) for _ in range(4)]
            for backends in (servers[:1], servers):
                proxy = self.in_front_of(backends)
                for protocol in (2, 3):
                    with self.subTest(program=program, backends=len(backends), protocol=protocol):
                        clients = [self.client(one, protocol) for one in (alone.address, proxy.address())]
                        self.assert_same_on_tag(*clients, protocol)
                        self.assert_same(*clients, [*KEYLESS_CALLS, ["FLUSHALL"]])
                self.assertEqual(proxy.metric("quorate_backend_reply_mismatches_total"), 0)

    def test_in_a_pool_of_mixed_versions_each_key_gets_the_replies_of_its_own_server(self):
        servers = [self.redis(program=program) for program in programs()]
        proxy = self.in_front_of(servers)
        client = self.client(proxy.address())
        for program, (tag,) in zip(programs(), self.keys_by_owner(proxy, servers, 1)):
            with self.subTest(program=program):
                self.assert_same_on_tag(self.client(self.redis(program=program).address), client, tag)

    def test_a_large_argument_does_not_change_the_verdict(self):
        client = self.client(self.in_front_of([self.redis(program=newer_redis("7.4"))]).address())
        member = "m" * 200_000
        self.assertEqual(
            client.ask_all([("ZADD", "z", 1, member), ("ZRANK", "z", member, "WITHSCORE"), ("GET", member, member)]),
            [1, [0, b"1"], b"ERR wrong number of arguments for 'get' command"],
        )

    def test_the_servers_find_the_keys_of_older_commands_where_the_table_finds_them(self):
        # quorate asks no server about a call that the table accepts.
        def key_positions(program):
            commands = self.client(self.redis(program=program).address).ask("COMMAND")
            commands += [sub for command in commands for sub in command[9]]
            return {command[0]: [spec[-4:] for spec in command[8]] for command in commands}

        table, *newer = map(key_positions, programs())
        for positions in newer:
            self.assertEqual({name: positions[name] for name in table}, table)

    def test_new_commands_for_all_servers_reach_all_backends(self):
        # The proxy's own requests have up to 3 kB.
        servers = [self.redis("--commandlog-request-larger-than", "9000", program=valkey()) for _ in range(3)]
        proxy = self.in_front_of(servers, users=OPERATOR)
        client = self.client(proxy.address())
        for number, (key,) in enumerate(self.keys_by_owner(proxy, servers, 1)):
            client.ask("SET", key, "v" * 10000)
            sha = client.ask(
                "EVAL",
                f"return redis.sha1hex(ARGV[1]) -- {number}",
                1,
                key,
                f"return redis.sha1hex(ARGV[1]) -- {number}",
            )
            self.assertTrue(client.ask("SCRIPT", "SHOW", sha).endswith(b"-- %d" % number))
        entries = client.ask("COMMANDLOG", "GET", 10, "large-request")
        self.assertEqual((client.ask("COMMANDLOG", "LEN", "large-request"), len(entries)), (3, 3), entries)

    def test_an_emulated_cluster_names_its_shard(self):
        proxy = self.in_front_of([self.redis(program=newer_redis("7.4"))], emulate_cluster=True)
        self.assertRegex(self.client(proxy.address()).ask("CLUSTER", "MYSHARDID"), b"^[0-9a-f]{40}$")


class Changes(NewerTest):
    def test_an_upgrade_and_a_downgrade_count_at_once(self):
        server = self.redis()
        client = self.client(self.in_front_of([server]).address())
        for program in (newer_redis("7.4"), "redis-server", valkey()):
            client.ask_all([("ZRANK", "z", "m", "WITHSCORE"), ("HTTL", "h", "FIELDS", 1, "f")])
            server.kill()
            server = self.redis(address=server.address, program=program)
            wait_until(lambda: client.ask("ZADD", "z", 1, "m") in (0, 1), "the new server")
            self.assert_same(
                self.client(server.address),
                client,
                [("ZRANK", "z", "m", "WITHSCORE"), ("HTTL", "h", "FIELDS", 1, "f"), ("SCRIPT", "SHOW", "0" * 40)],
            )

    def test_a_module_counts_at_once(self):
        servers = [self.redis("--enable-module-command", "yes") for _ in range(3)]
        proxy = self.in_front_of(servers, users=OPERATOR)
        keys = [key for key, in self.keys_by_owner(proxy, servers, 1)]
        client = self.client(proxy.address(), 3)
        knows = lambda: [client.ask("PROBE.READ", key) == b"PROBE.READ" for key in keys]
        self.assertEqual(knows(), [False, False, False])
        direct = self.client(servers[1].address)
        self.assertEqual(direct.ask("MODULE", "LOAD", MODULE), b"OK")
        self.assertEqual(knows(), [False, True, False])
        self.assertEqual(direct.ask("MODULE", "UNLOAD", "probe"), b"OK")
        self.assertEqual(knows(), [False, False, False])
        self.assertEqual(
            client.ask_all([("MODULE", "LOAD", MODULE), ("PROBE.SECOND", "x", keys[2])]), [b"OK", b"PROBE.SECOND"]
        )


class Checks(NewerTest):
    """Learned commands pass the same checks as built-in commands."""

    def test_an_anonymous_client_runs_no_new_admin_command_also_not_in_a_transaction(self):
        for program, call in (
            ("redis-server", ["PROBE.ADMIN"]),
            (newer_redis("8.8"), ["HOTKEYS", "RESET"]),
            (valkey(), ["COMMANDLOG", "RESET", "slow"]),
        ):
            server = self.redis("--loadmodule", MODULE, program=program)
            client = self.client(self.in_front_of([server]).address())
            self.assertRegex(client.ask(*call), b"^NOPERM")
            self.assertRegex(client.ask_all([["MULTI"], call, ["EXEC"]])[2], b"^EXECABORT")
            counted = self.client(server.address).ask("INFO", "commandstats")
            self.assertNotIn(call[0].lower().encode(), counted)
            operator = self.client(self.in_front_of([server], users=OPERATOR).address())
            self.assertNotIsInstance(operator.ask_all([["MULTI"], call, ["EXEC"]])[2][0], Error)

    def test_a_users_rules_cover_new_arguments_and_new_subcommands(self):
        users = "user default on nopass ~app:* &* +@all -zrevrank -script -cluster"
        client = self.client(self.in_front_of([self.redis(program=valkey())], users=users).address())
        self.assertIsNone(client.ask("ZRANK", "app:z", "m", "WITHSCORE"))
        for call in (
            ("ZRANK", "z", "m", "WITHSCORE"),
            ("ZREVRANK", "app:z", "m", "WITHSCORE"),
            ("HTTL", "h", "FIELDS", 1, "f"),
            ("CLUSTER", "MYSHARDID"),
        ):
            self.assertRegex(client.ask(*call), b"^NOPERM", call)

    def test_no_user_changes_a_cluster_by_a_new_subcommand(self):
        proxy = self.in_front_of([self.redis(program=valkey())], users=OPERATOR)
        self.assertEqual(
            self.client(proxy.address()).ask("CLUSTER", "FLUSHSLOT", 1),
            b"ERR 'cluster|flushslot' is not possible through quorate",
        )

    def test_a_script_of_a_restricted_user_calls_no_denied_command_that_newer_servers_allow(self):
        def closed_to_scripts(server):
            return {one[0] for one in self.client(server.address).ask("COMMAND") if b"noscript" in one[2]}

        old = closed_to_scripts(self.redis())
        for program in programs()[1:]:
            server = self.redis(program=program)
            names = [name.decode() for name in old - closed_to_scripts(server)]
            self.assertIn("blpop", names)
            users = "\n".join(f"user {name} on nopass ~* &* +@all -{name}" for name in names)
            client = self.client(self.in_front_of([server], users=users).address())
            for name in names:
                client.ask("AUTH", name, "")
                self.assertRegex(
                    client.ask("EVAL", "return redis.call(ARGV[1], 1, 1)", 0, name), b"can't run this command", name
                )

    def test_a_pause_of_writes_holds_new_writes_and_lets_new_reads_pass(self):
        server = self.redis("--loadmodule", MODULE, program=newer_redis("7.4"))
        proxy = self.in_front_of([server], users=OPERATOR)
        operator, direct = self.client(proxy.address()), self.client(server.address)
        writers = [self.client(proxy.address()) for _ in range(3)]
        writers[2].ask_all([["MULTI"], ["PROBE.WRITE", "k"]])
        self.assertEqual(operator.ask("CLIENT", "PAUSE", 600_000, "WRITE"), b"OK")
        for writer, call in zip(writers, (["PROBE.WRITE", "k"], ["HPERSIST", "h", "FIELDS", 1, "f"], ["EXEC"])):
            writer.send(*call)
        wait_until(
            lambda: operator.ask("CLIENT", "LIST").count(b" flags=b ")
            + operator.ask("CLIENT", "LIST").count(b" flags=xb ")
            == 3,
            "the writes to wait",
        )
        self.assertEqual(operator.ask("PROBE.READ", "k"), b"PROBE.READ")
        self.assertNotRegex(direct.ask("INFO", "commandstats"), b"probe.write|hpersist")
        operator.ask("CLIENT", "UNPAUSE")
        self.assertEqual([one.read() for one in writers], [b"PROBE.WRITE", [-2], [b"PROBE.WRITE"]])

    def test_a_subscriber_runs_no_new_command(self):
        alone, server = [self.redis("--loadmodule", MODULE, program=newer_redis("7.4")) for _ in "ab"]
        self.assert_same(
            self.client(alone.address),
            self.client(self.in_front_of([server]).address()),
            [
                ("SUBSCRIBE", "c"),
                ("PROBE.READ", "k"),
                ("HTTL", "h", "FIELDS", 1, "f"),
                ("ZRANK", "z", "m", "WITHSCORE"),
            ],
        )


class Waiting(NewerTest):
    def with_replica(self, program):
        """Returns a primary that syncs its AOF, and its replica."""

        def start(*options):
            name = str(harness.free_port())
            return self.redis(
                "--appendonly",
                "yes",
                "--appendfsync",
                "always",
                "--appenddirname",
                name,
                "--dbfilename",
                name + ".rdb",
                "--repl-diskless-sync-delay",
                "0",
                *options,
                program=program,
            )

        primary = start()
        return primary, start("--replicaof", harness.HOST, str(primary.port))

    @slow
    def test_wait_and_waitaof_do_not_count_a_frozen_replica(self):
        for program in (newer_redis("8.8"), valkey()):
            (first, _), (last, replica) = [self.with_replica(program) for _ in range(2)]
            for backends in ([last], [first, last]):
                with self.subTest(program=program, backends=len(backends)):
                    proxy = self.in_front_of(backends)
                    write = ("SET", self.keys_by_owner(proxy, backends, 1)[-1][0], "v")
                    client = self.client(proxy.address())
                    self.assertEqual(client.ask_all([write, ("WAIT", 1, 0), ("WAITAOF", 1, 1, 0)]), [b"OK", 1, [1, 1]])
                    replica.freeze()
                    client.ask(*write)
                    self.assertEqual(
                        client.ask_all([["MULTI"], ("WAIT", 1, 0), ("WAITAOF", 0, 1, 0), ["EXEC"]])[3], [0, [0, 0]]
                    )
                    self.assertEqual(client.ask("WAIT", 1, 50), 0)
                    self.assertEqual(client.ask("WAITAOF", 1, 1, 50)[1], 0)
                    replica.thaw()
                    self.assertEqual(client.ask("WAIT", 1, 0), 1)
                    self.assertEqual(client.ask("FUNCTION", "LIST"), [])

    def test_wait_gets_an_error_if_the_server_denies_what_it_needs(self):
        server = self.redis(
            "--user", "default", "on", "nopass", "~*", "&*", "+@all", "-function", program=newer_redis("8.8")
        )
        replies = self.client(self.in_front_of([server]).address()).ask_all(
            [("SET", "k", "v"), ("WAIT", 1, 0), ("GET", "k")]
        )
        self.assertRegex(replies[1], b"^NOPERM .* needs FUNCTION RESTORE")
        self.assertEqual(replies[2], b"v")

    def test_monitor_shows_only_the_clients_wait(self):
        proxy = self.in_front_of([self.redis(program=valkey())], users=OPERATOR)
        monitor = self.client(proxy.address())
        self.assertEqual(monitor.ask("MONITOR"), b"OK")
        self.client(proxy.address()).ask_all([("SET", "k", "v"), ("WAIT", 0, 0)])
        self.assertEqual([monitor.read().split(b'"')[1] for _ in range(2)], [b"SET", b"WAIT"])


class Discovered(NewerTest):
    @slow
    def test_a_cluster_of_newer_servers_replies_like_one_server(self):
        program = newer_redis("8.8")
        buses = [str(harness.free_port()) for _ in range(4)]
        servers = [
            self.redis(
                "--cluster-enabled",
                "yes",
                "--cluster-port",
                bus,
                "--cluster-config-file",
                bus,
                "--cluster-announce-ip",
                harness.HOST,
                "--repl-diskless-sync-delay",
                "0",
                "--dbfilename",
                bus + ".rdb",
                program=program,
            )
            for bus in buses
        ]
        nodes = [self.client(server.address) for server in servers]
        nodes[0].ask("CLUSTER", "ADDSLOTSRANGE", 0, 8191)
        nodes[1].ask("CLUSTER", "ADDSLOTSRANGE", 8192, 16383)
        for server, bus in zip(servers[1:], buses[1:]):
            nodes[0].ask("CLUSTER", "MEET", harness.HOST, server.port, bus)
        for primary, replica in zip(nodes, nodes[2:]):
            wait_until(
                lambda: replica.ask("CLUSTER", "REPLICATE", primary.ask("CLUSTER", "MYID")) == b"OK",
                "a replica to know its primary",
            )
        wait_until(lambda: all(b"cluster_state:ok" in node.ask("CLUSTER", "INFO") for node in nodes), "the cluster")
        client = self.client(self.in_front_of(servers[:1], discovery="cluster").address())
        alone = self.client(self.redis(program=program).address)
        for tag in "ab":  # one tag of each primary
            self.assert_same_on_tag(alone, client, tag)
        self.assertEqual(client.ask("WAIT", 1, 0), 1)
        servers[2].freeze()
        self.assertEqual(client.ask_all([("SET", "b", 1), ("WAIT", 1, 50)]), [b"OK", 0])

    def test_new_commands_read_from_a_replica_and_follow_a_failover(self):
        program = newer_redis("7.4")
        options = ["--repl-diskless-sync-delay", "0", "--replica-announce-ip", harness.HOST]
        primary = self.redis(*options, program=program)
        replica = self.redis(*options, "--replicaof", harness.HOST, str(primary.port), program=program)
        old, new = self.client(primary.address), self.client(replica.address)
        wait_until(lambda: b"state=online" in old.ask("INFO", "replication"), "the replica")
        address = f"{harness.HOST}:{harness.free_port()}"
        config = self.write(
            "sentinel.conf",
            f"port {address.split(':')[1]}\nbind {harness.HOST}\n"
            f"sentinel monitor main {harness.HOST} {primary.port} 1\n",
        )
        harness.Server(self, [program, config, "--sentinel"], address).start()
        sentinel = self.client(address)
        wait_until(
            lambda: b"ok" in (sentinel.ask("SENTINEL", "REPLICAS", "main") or [[]])[0],
            "the sentinel to know the replica",
        )
        proxy = self.quorate(
            {
                "p": {
                    "discovery": "sentinel",
                    "sentinel_name": "main",
                    "reads": "replica",
                    "backends": [address],
                    "busy_timeout": "60s",
                }
            }
        )
        client = self.client(proxy.address())
        self.assertEqual(client.ask_all([("HSET", "h", "f", 1), ("WAIT", 1, 0)]), [1, 1])
        wait_until(
            lambda: client.ask("HTTL", "h", "FIELDS", 1, "f") == [-1]
            and b"cmdstat_httl" in new.ask("INFO", "commandstats"),
            "a read at the replica",
        )
        old.ask("REPLICAOF", harness.HOST, harness.free_port())
        client.send("HEXPIRE", "h", 1000, "FIELDS", 1, "f")
        wait_until(lambda: b"READONLY" in old.ask("INFO", "errorstats"), "the refusal")
        self.assertEqual(sentinel.ask("SENTINEL", "FAILOVER", "main"), b"OK")
        self.assertEqual(client.read(), [1])


class Quorum(QuorumTest):
    @slow
    def test_zrank_withscore_replies_like_a_server_through_every_proxy(self):
        servers = [self.redis(program=program) for program in (newer_redis("7.4"), newer_redis("8.8"), valkey())]
        members = self.found(
            "abc", {"backends": [one.address for one in servers], "consistency": "quorum", "replicas": 3}
        )
        wait_until(
            lambda: all(self.serves(one) and one.member_status()["cluster_version"] >= 2 for one in members),
            "the pool to serve",
            30,
        )
        plain = self.redis(program=newer_redis("8.8"))
        ranks = [
            ("ZRANK", "z", "m", "WITHSCORE"),
            ("ZREVRANK", "z", "m", "withscore"),
            ("ZRANK", "z", "none", "WITHSCORE"),
            ("ZRANK", "z", "m", "WRONG"),
        ]
        calls = [
            ("DEL", "z"),
            *ranks,
            ("ZADD", "z", 1.5, "m", 2, "n"),
            *ranks,
            ("MULTI",),
            ranks[0],
            ("EXEC",),
            ("MULTI",),
            ("ZADD", "z", 0, "a"),
            *ranks,
            ("EXEC",),
        ]
        for member in members:  # two of them forward the transaction that writes
            for protocol in 2, 3:
                with Resp(member.proxy.address()) as ours, Resp(plain.address) as theirs:
                    ours.ask("HELLO", protocol)
                    theirs.ask("HELLO", protocol)
                    for call in calls:
                        self.assertEqual(ours.ask_raw(*call), theirs.ask_raw(*call), call)

    def test_a_quorum_pool_names_the_reason_for_which_it_refuses_a_newer_call(self):
        servers = [self.redis(program=program) for program in ("redis-server", newer_redis("8.8"), valkey())]
        (member,) = self.found(
            "a", {"backends": [one.address for one in servers], "consistency": "quorum", "replicas": 3}
        )
        wait_until(lambda: self.serves(member), "the pool to serve", 30)
        with Resp(member.proxy.address()) as client:
            for call in (
                ("ZRANK", "z", "m", "WITHSCORE"),
                ("DELIFEQ", "k", "v"),
                ("XREADGROUP", "GROUP", "g", "c", "CLAIM", 1, "STREAMS", "x", ">"),
                ("SCRIPT", "SHOW", "0" * 40),
                ("HTTL", "h", "FIELDS", 1, "f"),
            ):
                self.assertIn(b'consistency is "quorum"', client.ask(*call))
                self.assertRegex(client.ask_all([["MULTI"], call, ["EXEC"]])[2], b"^EXECABORT")
            self.assertEqual(client.ask("ZRANK", "z"), ARITY)
            self.assertEqual(client.ask("GET", "k", "k"), ARITY.replace(b"zrank", b"get"))


if __name__ == "__main__":
    harness.main()
