"""The logins at the servers, as docs/operating/secrets.md tells them: a sidecar needs no administrative
command, its login cannot take a server over, and each login can change under load."""

import base64
import os
import re
import signal
import socket
import unittest.mock

from config.reload_clients import EVENTS, Clients
from harness import QUORATE, SOURCE, main, newer_redis, older_redis, run, slow, valkey, wait_until
from harness.certificates import read
from harness.counting_load import Counter
from harness.guides import Guide
from harness.peer import Peer
from harness.quorum import MAC_KEY, QuorumTest
from harness.resp import Error, Resp
from harness.shards import ShardsTest
from harness.threads import Background
from memcached.cache_client import INCREMENT, Cache

SIDECAR_RULES = re.search(r"(?m)^user sidecar-1 on >PASSWORD (.*)", Guide("operating", "secrets.md").text)[1].split()
VOTER_RULES = re.search(r"user proxy on >PASSWORD (.*)", Guide("concepts", "shards.md").text)[1].split()
ALL_RULES = ["~*", "&*", "+@all"]
OBSERVER_SECRET = "a secret that all observers have"

CANNOT = """
CONFIG GET masterauth
CONFIG SET requirepass mine
CONFIG SET dir /tmp
CONFIG REWRITE
ACL SETUSER mine on >mine +@all
ACL SETUSER sidecar-1 +@all
ACL LIST
ACL GETUSER default
ACL LOG
REPLICAOF 127.0.0.1 1
SLAVEOF NO ONE
FAILOVER
SYNC
PSYNC ? -1
REPLCONF ACK 1
MONITOR
SLOWLOG GET
DEBUG SLEEP 0
MODULE LOAD /tmp/mine.so
MIGRATE 127.0.0.1 1 key 0 1
SHUTDOWN NOSAVE
SAVE
BGSAVE
BGREWRITEAOF
CLIENT LIST
CLIENT PAUSE 1
CLIENT KILL TYPE normal
"""


def ask(server, *words):
    with Resp(server.address) as direct:
        direct.ask("AUTH", "tester", "word")
        return direct.ask(*words)


def connections(server, user):
    return {int(one) for one in re.findall(rf"(?m)^id=(\d+) .* user={user} ", ask(server, "CLIENT", "LIST").decode())}


def refusals(server, *users):
    entries = [dict(zip(one[::2], one[1::2])) for one in ask(server, "ACL", "LOG", 128)]
    return [(one[b"reason"], one[b"object"]) for one in entries if one[b"username"].decode() in users]


class LoginsTest(ShardsTest, QuorumTest):
    find_server = staticmethod(lambda: "redis-server")

    def server(self, *options):
        return self.shard_server(
            *("--requirepass", "first", *EVENTS, *options),
            *("--user", "tester", "on", ">word", *ALL_RULES),
            *("--user", "sidecar-1", "on", ">first", *SIDECAR_RULES),
            program=self.find_server(),
        )

    def log_in(self, server, *login):
        client = self.enterContext(Resp(server.address))
        self.assertEqual(client.ask("AUTH", *login), b"OK")
        return client

    def give(self, member_name, user, password):
        """Replaces both files of a login at once, as the kubelet does."""
        folder = self.path(f"{member_name}-{user}-{password}")
        os.mkdir(folder)
        self.write(f"{folder}/user", user)
        self.write(f"{folder}/password", password)
        os.symlink(folder, self.path("link"))
        os.replace(self.path("link"), self.path(f"login-{member_name}"))

    def renew(self, member, user, password):
        count = len(member.proxy.events("renewed"))
        self.give(member.name, user, password)
        wait_until(lambda: len(member.proxy.events("renewed")) > count, "the new files")

    def pool_of(self, member_name, mode, servers, **pool):
        login = {key: "${file:%s}" % self.path(f"login-{member_name}/{key}") for key in ("user", "password")}
        backends = [{"address": one.address, **login} for one in servers]
        return {
            "consistency": mode,
            "backends": [backends] if mode in ("async", "all") else backends,
            "password_hosts": ["127.0.0.0/8"],
            **{"quorum": {"replicas": 3}, "byzantine": {"replicas": 4, "mac_key": MAC_KEY}}.get(mode, {}),
            **pool,
        }

    def start(self, mode, *options, users=("default", "sidecar-1"), credentials=None, **pool):
        """Starts self.servers, self.voter and self.sidecar."""
        self.is_quorum = mode in ("quorum", "byzantine")
        self.has_shards = mode in ("async", "all")
        count = {"none": 1, "quorum": 3, "byzantine": 4}.get(mode, 2)
        self.servers = [self.server(*options) for _ in range(count)]
        for name, user in zip("ao", users):
            self.give(name, user, "first")
        pools = [self.pool_of(name, mode, self.servers, **pool) for name in "ao"]
        accepted = {"credentials": credentials} if credentials else {"observer_secret": OBSERVER_SECRET}
        (self.voter,) = self.found("a", pools[0], **accepted)
        self.await_servers(self.voter)
        self.sidecar = self.join(
            "o", [self.voter], pools[1], role="observer", secret=None, observer_secret=OBSERVER_SECRET
        )
        self.sidecar.proxy.wait_until_ready()
        self.await_servers(self.sidecar)
        if mode == "quorum":
            self.wait_for_transactions([self.voter, self.sidecar])

    def await_servers(self, member):
        if self.has_shards:
            self.wait_for_copies(member, [self.servers])
        wait_until(lambda: self.serves(member), "the pool to serve", 30)

    def clients(self, member):
        return Clients(self, member.proxy.address(), self.is_quorum, monitors=False)

    def assert_all_is_well(self, *users, but=()):
        self.assertEqual([refusals(one, *users) for one in self.servers], [[] for _ in self.servers])
        for member in self.voter, self.sidecar:
            kinds = {one["kind"] for one in member.proxy.status()["incidents"]["active"]}
            # These three tell of a busy machine, or of the start.
            self.assertEqual(kinds - {"overloaded", "proxy_impaired", "silent", *but}, set())


class SidecarsTest(LoginsTest):
    def use_every_feature(self, mode):
        lists = {"near_cache_prefixes": ["n:"]} if mode in ("none", "async") else {}
        if mode in ("none", "async", "all"):
            lists["lease_prefixes"] = ["l:"]
        self.start(mode, **lists)
        if mode != "byzantine" and self.find_server is not older_redis:  # these lack some of the commands
            self.clients(self.sidecar).judge()
        client, blocked = (self.enterContext(Resp(self.sidecar.proxy.address())) for _ in range(2))
        commands = [("GET", "l:k"), ("SET", "l:k", 1), ("DEL", "l:k"), ("SET", "n:k", 1), *[("GET", "n:k")] * 9]
        commands += [("SCAN", 0), ("DBSIZE",), ("INFO",), ("CLIENT", "LIST"), ("ROLE",), ("SLOWLOG", "LEN")]
        if mode != "byzantine":
            commands += [("EVAL", "return redis.call('incr', KEYS[1])", 1, "k"), ("KEYS", "*"), ("RANDOMKEY",)]
        if not self.is_quorum:
            commands += [("CLIENT", "TRACKING", "ON", "OPTIN"), ("CLIENT", "CACHING", "YES"), ("GET", "k")]
        for words in commands:
            self.assertNotIsInstance(client.ask(*words), Error, words)
        if not self.is_quorum:
            number = blocked.ask("CLIENT", "ID")
            blocked.send("XREAD", "BLOCK", 0, "STREAMS", "empty", "$")
            wait_until(lambda: client.ask("CLIENT", "UNBLOCK", number) == 1, "the client to block")
            self.assertIsNone(blocked.read())
        self.ok(run(QUORATE, "check", "--online", self.sidecar.config))
        self.ok(self.sidecar.cli("debug", "zip", self.path("debug.zip")))
        self.assertEqual(self.sidecar.get(f"/api/v1/server?pool=p&backend={self.servers[0].address}")[0], 200)
        self.assert_all_is_well("sidecar-1", but=["near_cache_off"])  # this client has CLIENT TRACKING on

    def change_the_servers(self):
        """A switchover, a migration and a failover. The clients of the sidecar get no error."""
        self.start("all")
        address = self.sidecar.proxy.address()
        counter = Counter(address, False)
        self.addCleanup(counter.stop)
        client, worker, reader = (self.enterContext(Resp(address)) for _ in range(3))
        worker.send("BRPOP", "jobs", 0)
        reader.send("XREAD", "BLOCK", 0, "STREAMS", "stream", 0)

        def go_on(job):
            goal = counter.rounds + 5
            wait_until(lambda: counter.rounds > goal or counter.problem, "more commands")
            self.assertIsNone(counter.problem)
            self.assertEqual(client.ask("LPUSH", "jobs", job), 1)
            self.assertEqual(worker.read(), [b"jobs", b"%d" % job])
            worker.send("BRPOP", "jobs", 0)

        go_on(0)
        self.ok(self.voter.cli("backend", "drain", self.servers[0].address, "--yes"))
        self.ok(self.voter.cli("backend", "ready", self.servers[0].address, "--yes"))
        self.await_servers(self.sidecar)
        go_on(1)
        shard = [self.server() for _ in range(2)]
        words = ("backend", "add", *(one.address for one in shard), "--yes")
        self.assertIn("voter", self.sidecar.cli(*words).stderr)
        self.ok(self.voter.cli(*words, "--max-pause", "2s"))
        self.servers += shard
        self.await_servers(self.sidecar)
        go_on(2)
        self.assert_all_is_well("sidecar-1", but=["drift"])  # the files lack the new shard
        primary = self.primary_of(self.voter, self.servers[:2])
        primary.kill()
        self.servers.remove(primary)
        go_on(3)
        client.ask("XADD", "stream", "1-1", "f", "v")
        self.assertEqual(reader.read(), [[b"stream", [[b"1-1", [b"f", b"v"]]]]])
        self.assertEqual([refusals(one, "sidecar-1") for one in self.servers], [[]] * 3)

    def try_to_take_over(self):
        server = self.server()
        intruder = self.log_in(server, "sidecar-1", "first")
        commands = [line.split() for line in CANNOT.strip().splitlines()]
        for name in set(ask(server, "ACL", "CAT", "admin")) - {b"client|unblock"}:
            words = name.decode().split("|")
            commands.append(words + ["0"] * (abs(ask(server, "COMMAND", "INFO", name)[0][1]) - len(words)))
        for words in commands:
            self.assertRegex(intruder.ask(*words), b"^NOPERM|^ERR (DEBUG|MODULE) command not allowed", words)
            reply = intruder.ask("EVAL", "return redis.call(unpack(ARGV))", 0, *words)
            self.assertRegex(reply, b"not allowed|ACL|can't run this command", words)
        self.assertEqual(intruder.ask("RESET"), b"RESET")
        self.assertIn(b"NOAUTH", intruder.ask("CONFIG", "GET", "masterauth"))


class Sidecars(SidecarsTest):
    def test_the_login_of_a_sidecar_cannot_take_a_server_over(self):
        self.try_to_take_over()

    @slow
    def test_a_sidecar_is_refused_nothing_in_none(self):
        self.use_every_feature("none")

    def test_a_sidecar_is_refused_nothing_in_async(self):
        self.use_every_feature("async")

    @slow
    def test_a_sidecar_is_refused_nothing_in_all(self):
        self.use_every_feature("all")

    @slow
    def test_a_sidecar_is_refused_nothing_in_quorum(self):
        self.use_every_feature("quorum")

    @slow
    def test_a_sidecar_is_refused_nothing_in_byzantine(self):
        self.use_every_feature("byzantine")

    @slow
    def test_a_sidecar_follows_a_switchover_a_migration_and_a_failover(self):
        self.change_the_servers()

    @slow
    def test_a_script_at_a_frozen_primary_is_sent_again_as_with_the_full_login(self):
        self.start("all", "--busy-reply-threshold", "2500")
        wait_until(lambda: self.sidecar.proxy.status()["pools"][0]["timeouts"]["busy_ms"] == 2500, "the threshold")
        client = self.enterContext(Resp(self.sidecar.proxy.address()))
        script = ("EVAL", "return redis.call('incr', KEYS[1])", 1, "k")
        self.assertEqual(client.ask(*script), 1)
        self.primary_of(self.voter, self.servers).freeze()
        self.assertEqual(client.ask(*script), 2)

    def test_without_client_unblock_a_blocked_client_holds_up_no_rollout(self):
        self.start("none")
        (server,) = self.servers
        ask(server, "ACL", "SETUSER", "sidecar-1", "-client|unblock")
        client, worker = (self.enterContext(Resp(self.sidecar.proxy.address())) for _ in range(2))
        worker.send("BRPOP", "jobs", 0)
        wait_until(lambda: b"blocked_clients:1" in ask(server, "INFO", "clients"), "the client to block")
        self.ok(self.voter.cli("pool", "rollout", "--prefix", "l:", "--leases", "on", "--yes"))
        self.assertTrue(worker.at_end())
        self.assertEqual(client.ask_all([("LPUSH", "jobs", 1), ("RPOP", "jobs")]), [1, b"1"])

    def test_what_needs_more_rights_gets_a_clear_error(self):
        self.start("none")
        client = self.enterContext(Resp(self.sidecar.proxy.address()))
        self.assertRegex(client.ask("CONFIG", "GET", "maxmemory"), b"^NOPERM .*config")
        self.assertEqual(client.ask("SET", "k", "v"), b"OK")
        self.assertIn("ask a voter", self.sidecar.cli("backend", "orphans", "--delete").stderr)
        plan = self.sidecar.cli("backend", "add", self.server().address, "--dry-run")
        self.assertIn("ask a voter", plan.stdout + plan.stderr)
        self.assert_all_is_well()

    def test_the_chart_has_the_line_of_the_guide(self):
        self.assertIn(f"\n{' '.join(SIDECAR_RULES)}\n", read(f"{SOURCE}/conf/kubernetes/chart/templates/_server.tpl"))


@slow
class Redis62(SidecarsTest):
    find_server = staticmethod(older_redis)

    def test_the_login_of_a_sidecar_cannot_take_a_server_over(self):
        self.try_to_take_over()

    def test_a_sidecar_is_refused_nothing(self):
        self.use_every_feature("async")

    def test_a_sidecar_follows_a_switchover_a_migration_and_a_failover(self):
        self.change_the_servers()


class Redis8(Redis62):
    find_server = staticmethod(lambda: newer_redis("8.8"))


class Valkey(Redis62):
    find_server = staticmethod(valkey)


class StolenLogins(LoginsTest):
    def test_the_full_login_opens_neither_encrypted_values_nor_the_pool(self):
        server = self.server()
        pool = {"backends": [{"address": server.address, "password": "first"}], "password": "of clients"}
        keys = {"encrypt_prefixes": ["e:"], "encrypt_keys": [base64.b64encode(os.urandom(32)).decode()]}
        client = self.enterContext(Resp(self.quorate({"p": {**pool, **keys}}).address()))
        self.assertIn(b"WRONGPASS", client.ask("AUTH", "first"))
        self.assertEqual(client.ask_all([("AUTH", "of clients"), ("SET", "e:k", "private")]), [b"OK"] * 2)
        self.assertNotIn(b"private", self.log_in(server, "first").ask("GET", "e:k"))

    @slow
    def test_a_new_user_ends_the_connections_of_an_intruder_while_sidecars_go_on(self):
        self.start("all")
        clients = self.clients(self.sidecar)
        intruders = {one: [self.log_in(one, "sidecar-1", "first") for _ in range(3)] for one in self.servers}
        theirs = {server: {one.ask("CLIENT", "ID") for one in intruders[server]} for server in self.servers}
        for _, subscriber, blocked in intruders.values():
            subscriber.ask("PSUBSCRIBE", "none")
            blocked.send("XREAD", "BLOCK", 0, "STREAMS", "none", "$")
        for server in self.servers:
            ask(server, "ACL", "SETUSER", "sidecar-2", "on", ">second", *SIDECAR_RULES)
        self.renew(self.sidecar, "sidecar-2", "second")
        for server in self.servers:
            wait_until(lambda: connections(server, "sidecar-1") == theirs[server], "only the intruder to remain")
            ask(server, "ACL", "SETUSER", "sidecar-1", "off", "resetpass")
            self.assertEqual(intruders[server][0].ask("PING"), b"PONG")  # so that is not enough
            ask(server, "ACL", "DELUSER", "sidecar-1")
            self.assertTrue(all(one.at_end() for one in intruders[server]))
            self.assertIn(b"WRONGPASS", self.enterContext(Resp(server.address)).ask("AUTH", "sidecar-1", "first"))
            clients.go_on()
        clients.judge()
        self.assert_all_is_well("sidecar-2")

    @slow
    def test_the_runbook_locks_out_a_compromised_pod_while_the_other_sidecars_go_on(self):
        shop = {"secret": OBSERVER_SECRET, "pools": ["p"]}
        self.start("all", credentials={"shop": shop})
        clients = self.clients(self.sidecar)
        peer = self.enterContext(Peer(self.voter.peer, OBSERVER_SECRET, restricted=True))
        intruders = [self.log_in(one, "sidecar-1", "first") for one in self.servers]
        primary = self.primary_of(self.voter, self.servers)
        library = "#!lua name=planted\nredis.register_function('f', function() return 1 end)"
        self.assertEqual(intruders[self.servers.index(primary)].ask("FUNCTION", "LOAD", library), b"planted")

        new = "the next secret of the shop"
        for member, change in (
            (self.voter, {"credentials": {"shop": {**shop, "second_secret": new}}}),
            (self.sidecar, {"observer_secret": new}),
            (self.voter, {"credentials": {"shop": {**shop, "secret": new}}}),
        ):
            self.assertTrue(peer.ask_time())
            member.cluster.update(change)
            member.write_config()
            self.ok(member.proxy.reload())
            clients.go_on()
        peer.wait_for_end()
        self.assertIn("the secret of this connection has been removed", self.voter.proxy.log())

        for server in self.servers:
            ask(server, "ACL", "SETUSER", "sidecar-2", "on", ">second", *SIDECAR_RULES)
        self.renew(self.sidecar, "sidecar-2", "second")
        for server, intruder in zip(self.servers, intruders):
            wait_until(lambda: len(connections(server, "sidecar-1")) == 1, "only the intruder to remain")
            ask(server, "ACL", "DELUSER", "sidecar-1")
            self.assertTrue(intruder.at_end())

        self.assertIn(b"planted", ask(primary, "FUNCTION", "LIST", "WITHCODE")[0])
        with Resp(self.voter.proxy.address()) as client:
            self.assertEqual(client.ask("FUNCTION", "DELETE", "planted"), b"OK")
        self.assertEqual([ask(one, "FUNCTION", "LIST") for one in self.servers], [[], []])
        clients.judge()
        self.assertEqual(self.voter.members()["o"]["address"], "credential:shop")


class Rotation(LoginsTest):
    def rotate_requirepass(self, mode):
        self.start(mode, users=("default", "default"))
        clients = self.clients(self.sidecar)
        queuing = clients.client(("WATCH", "n"), ("MULTI",), ("INCR", "n"))
        for server in self.servers:
            ask(server, "ACL", "SETUSER", "default", ">second")
        self.renew(self.voter, "default", "second")
        # The sidecar has not reloaded yet, and may need another connection.
        self.assertIsNone(clients.client(("WATCH", "k")).ask("BLPOP", "k", 0.01))
        self.give("o", "default", "second")
        self.ok(self.sidecar.proxy.reload())
        for server in self.servers:
            clients.go_on()
            ask(server, "ACL", "SETUSER", "default", "<first")
            server.command[server.command.index("first")] = "second"
            self.assertIn(b"WRONGPASS", self.enterContext(Resp(server.address)).ask("AUTH", "first"))
            ask(server, "ACL", "LOG", "RESET")
        clients.go_on()
        self.assertEqual(queuing.ask("EXEC"), [1])
        clients.judge()
        self.assert_all_is_well("default")

    def lose_each_server(self):
        """Each server restarts empty, and gets the keys from the others."""
        for _ in self.servers:
            server = self.primary_of(self.voter, self.servers)
            server.kill()
            wait_until(lambda: self.primary_of(self.voter, self.servers) is not server, "the failover")
            server.start()
            wait_until(
                lambda: self.readmit(self.voter, self.servers) or server.address in self.counting(self.voter),
                "the new replica",
                40,
            )
            self.await_servers(self.sidecar)
        self.assertEqual(self.enterContext(Resp(self.sidecar.proxy.address())).ask("GET", "watched"), b"1")

    def test_requirepass_changes_under_load(self):
        self.rotate_requirepass("none")

    @slow
    def test_failovers_and_restarts_work_after_requirepass_has_changed_in_all(self):
        self.rotate_requirepass("all")
        self.lose_each_server()

    @slow
    def test_failovers_and_restarts_work_after_requirepass_has_changed_in_async(self):
        self.rotate_requirepass("async")
        self.lose_each_server()

    @slow
    def test_requirepass_changes_under_load_in_quorum(self):
        self.rotate_requirepass("quorum")

    def rotate_user(self, mode):
        users = [("--user", f"voter-{number}", "on", ">first", *VOTER_RULES) for number in (1, 2)]
        self.start(mode, *users[0], *users[1], users=("voter-1", "sidecar-1"))
        counters = [Counter(one.proxy.address(), False) for one in (self.voter, self.sidecar)]
        for counter in counters:
            self.addCleanup(counter.stop)
        self.renew(self.voter, "voter-2", "first")
        for server in self.servers:
            wait_until(lambda: not connections(server, "voter-1"), "each connection to have the new user")
            self.assertEqual(ask(server, "ACL", "DELUSER", "voter-1"), 1)
        if self.has_shards:
            self.ok(self.voter.cli("backend", "drain", self.servers[0].address, "--yes"))
            self.ok(self.voter.cli("backend", "ready", self.servers[0].address, "--yes"))
            self.await_servers(self.sidecar)
        goal = max(one.rounds for one in counters) + 5
        wait_until(lambda: all(one.rounds > goal or one.problem for one in counters), "more commands")
        self.assertEqual([one.problem for one in counters], [None, None])
        self.assert_all_is_well("voter-1", "voter-2", "sidecar-1")

    @slow
    def test_every_connection_of_a_leader_takes_a_new_user_in_all(self):
        self.rotate_user("all")

    def test_every_connection_of_a_leader_takes_a_new_user_in_none(self):
        self.rotate_user("none")

    @slow
    def test_every_connection_of_a_leader_takes_a_new_user_in_byzantine(self):
        self.rotate_user("byzantine")

    def rotate_memcached(self, servers, increment, add, remove):
        """`increment` takes a client, and returns the next number."""
        self.give("a", "one", "first")
        (member,) = self.found("a", self.pool_of("a", "async", servers, protocol="memcached"))
        self.wait_for_copies(member, [servers])
        cache = Cache(self, member.proxy.address())

        class Load(Background):
            count = 0

            def loop(self):
                while not self.stopping.wait(0.002):
                    assert increment(cache) == self.count
                    self.count += 1

        with Load() as load:
            for step in lambda: None, lambda: self.renew(member, *add()), remove:
                step()
                goal = load.count + 50
                wait_until(lambda: load.count > goal or load.failure, "more commands")
        servers[0].kill()
        wait_until(lambda: self.primary_of(member, servers) is servers[1], "the failover")
        self.assertIn(increment(cache), (0, load.count))  # the replica may have got a copy of the last write

    @slow
    def test_the_auth_file_of_memcached_changes_under_load(self):
        servers = [self.memcached("-Y", self.write("logins", "one:first\n")) for _ in range(2)]

        def accepts(server, password):
            with Resp(server.address) as direct:
                direct.send_raw(b"set login 0 0 %d\r\none %s\r\n" % (4 + len(password), password))
                return direct.file.readline() == b"STORED\r\n"

        def load(text):
            self.write("logins", text)
            for server in servers:
                server.child.signal(signal.SIGHUP)
                wait_until(lambda: accepts(server, b"second") and accepts(server, b"first") == ("first" in text), text)
            return "one", "second"

        def increment(cache):
            return int(cache.ask(b"ma n N0 v")[-1])

        self.rotate_memcached(servers, increment, lambda: load("one:first\none:second\n"), lambda: load("one:second\n"))

    @slow
    def test_the_sasl_user_of_memcached_changes_under_load(self):
        def saslpasswd(flag, user, password=""):
            words = ("-f", self.path("sasldb"), "-a", "memcached", "-u", socket.gethostname(), user)
            self.ok(run("/usr/sbin/saslpasswd2", "-p", flag, *words, stdin=password))
            return user, password

        def increment(cache):
            ((status, value),) = cache.binary(INCREMENT, b"n", (1).to_bytes(8, "big") + bytes(12))
            assert status == 0, value
            return int.from_bytes(value, "big")

        self.write("memcached.conf", f"mech_list: plain\nsasldb_path: {self.path('sasldb')}\n")
        saslpasswd("-c", "one", "first")
        with unittest.mock.patch.dict(os.environ, SASL_CONF_PATH=self.folder):
            servers = [self.memcached("-S") for _ in range(2)]
        self.rotate_memcached(
            servers, increment, lambda: saslpasswd("-c", "two", "second"), lambda: saslpasswd("-d", "one")
        )


class Agent(LoginsTest):
    def test_the_agent_gives_its_server_the_logins_of_the_files(self):
        def put(passwords, users):
            folder = self.path("-".join([*passwords, *users]))
            os.mkdir(folder)
            for prefix, password, user in zip(("", "second-"), passwords, users):
                for name, text in ("server-password", password), ("sidecar-user", user), ("sidecar-password", user):
                    self.write(f"{folder}/{prefix}{name}", text)
            os.symlink(folder, self.path("link"))
            os.replace(self.path("link"), self.path("logins"))

        def loaded(count):
            wait_until(lambda: agent.log().count("has loaded") == count, "the agent")

        server = self.server()
        put(("unused", "first"), ("sidecar-1", "sidecar-2"))
        options = (
            "--redis",
            server.address,
            "--logins",
            self.path("logins"),
            "--sidecar-rules",
            " ".join(SIDECAR_RULES),
        )
        agent = self.spawn([QUORATE, "kubernetes", "agent", server.address, *options], self.path("agent.log"))
        self.addCleanup(agent.kill)
        loaded(1)
        intruder, subscriber = (self.log_in(server, user, user) for user in ("sidecar-1", "sidecar-2"))
        self.assertIn(b"NOPERM", intruder.ask("ACL", "LIST"))
        subscriber.ask("SUBSCRIBE", "news")
        for passwords, users, why in (
            (("", "second"), ("sidecar-2", "sidecar-3"), "missing or empty"),
            (("second", "third"), ("sidecar-2", "tester"), "begin with sidecar-"),
        ):
            put(passwords, users)
            wait_until(lambda: why in agent.log(), why)
        put(("second", "third"), ("sidecar-2", "sidecar-3"))  # the server knows neither password
        loaded(2)
        self.assertTrue(intruder.at_end())
        self.assertEqual(ask(server, "ACL", "USERS"), [b"default", b"sidecar-2", b"sidecar-3", b"tester"])
        self.assertIn(b"WRONGPASS", self.enterContext(Resp(server.address)).ask("AUTH", "first"))
        self.assertEqual([self.log_in(server, one).ask("PUBLISH", "news", 1) for one in ("second", "third")], [1, 1])

        server.kill()
        server.command[server.command.index("first")] = "second"
        server.start()
        loaded(3)
        self.log_in(server, "sidecar-3", "sidecar-3")
        put(("third",), ("",))  # a Secret of release 0.3.0
        loaded(4)
        self.assertEqual(ask(server, "ACL", "USERS"), [b"default", b"tester"])
        put(("third",), ("sidecar-4",))
        loaded(5)
        os.replace(self.write("name", "sidecar-5"), self.path("logins/second-sidecar-user"))
        loaded(6)
        self.log_in(server, "sidecar-5", "sidecar-4")


if __name__ == "__main__":
    main()
