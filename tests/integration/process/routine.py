"""Routine changes go unnoticed: a checked load with every kind of client (harness/every_client.py)
runs through each operation that the guides call safe. The proxies have their default settings.

To add an operation, write a method of Routine, give it a row in OPERATIONS, and name it in
docs/operating/routine.md. Each operation leaves the pool healthy, so QUORATE_ONLY may select
some by a regular expression. routine_test.py and routine_soak.py run them."""

import base64
import json
import os
import re
import time

from harness import HOST, TIME_FACTOR, free_port, tls_listener, wait_until
from harness.certificates import Authority
from harness.cluster import ClusterTest
from harness.every_client import EVENT_KINDS, KINDS, VALUES, EveryClient
from harness.resp import Resp
from harness.shards import ShardsTest
from harness.upgrades import upgrade

MODES = ("none", "async", "all", "quorum")
SHARDS = ("async", "all")
MIGRATING = ("none", *SHARDS)
PASSWORDS = ("first", "second")  # the servers accept both

# The operation, its modes, and whether it is left to the soak because it takes long.
OPERATIONS = (
    ("reload_limits", MODES, False),
    ("reload_connections", MODES, False),
    ("add_and_remove_a_pool", MODES, False),
    ("renew_the_password_of_the_servers", MODES, False),
    ("renew_the_password_of_the_clients", MODES, False),
    ("renew_the_certificates", MODES, False),
    ("upgrade_the_proxies", MODES, False),
    ("transfer_the_leadership", MODES, False),
    ("restart_a_voter", MODES, False),
    ("add_and_remove_a_voter", MODES, False),
    ("add_and_stop_an_observer", MODES, False),
    ("tune_the_health_checks", MODES, False),
    ("back_up", MODES, False),
    ("save", MODES, False),
    # These three apply the file, so they precede the changes that the file does not get.
    ("compress", MODES, False),
    ("encrypt", MODES, False),
    ("rotate_the_key", MODES, True),
    ("switch_over", SHARDS, False),
    ("restart_a_drained_replica", SHARDS, False),
    ("add_and_remove_a_replica", SHARDS, False),
    ("replace_a_server", MODES, False),
    ("drain_a_server", ("quorum",), False),
    ("change_the_consistency", SHARDS, False),
    ("turn_leases_on_and_off", MIGRATING, False),
    ("turn_the_near_cache_on_and_off", ("none", "async"), False),
    ("cancel_a_migration", MIGRATING, False),
    ("add_a_backend", MODES, False),
    ("change_a_weight", MODES, True),
    ("remove_a_backend", MODES, False),
)


class Routine(ShardsTest):
    """Three voters serve the pool. The clients use a and b, half of them with TLS."""

    TIMES = {} if TIME_FACTOR == 1 else ClusterTest.TIMES  # only a sanitizer needs more time
    workers = 2
    reads_failures = False

    def start_load(self, kinds):
        addresses = [(one.proxy.facts["pools"]["p"][0], None) for one in self.members[:2]]
        addresses += [(one.proxy.facts["pools"]["p"][1], self.authority.client()) for one in self.members[:2]]
        self.load = EveryClient(addresses, kinds, password="app", database=0 if self.mode == "quorum" else 1)
        self.addCleanup(self.load.stop)
        self.assertEqual(self.load.check(), [], self.warnings())

    def run_operations(self, mode, with_long_ones):
        self.begin(mode)
        self.start_load([one for one in KINDS if mode != "quorum" or one not in EVENT_KINDS])
        for name, modes, is_long in OPERATIONS:
            if (
                mode in modes
                and (with_long_ones or not is_long)
                and re.search(os.environ.get("QUORATE_ONLY", ""), name)
            ):
                with self.subTest(name):
                    began, self.problems = time.monotonic(), []
                    getattr(self, name)()
                    self.check()
                    print(f"{mode}: {name} ({time.monotonic() - began:.1f} s)", flush=True)
                    if self.problems:
                        self.fail("\n".join(["the clients have noticed it:", *self.problems, self.warnings()]))

    def check(self):
        """An operation of several steps may call this between them."""
        self.problems += self.load.check()

    def warnings(self):
        """An overloaded machine can make the cluster eject a healthy server. The log then says so."""
        lines = [line[:300] for line in self.a.proxy.log().splitlines() if "level=info" not in line]
        return "\n".join(["the last warnings of a:", *lines[-6:]])

    # -- the cluster -----------------------------------------------------------------------------

    def begin(self, mode):
        self.mode = mode
        self.authority = Authority(self.folder)
        self.certificate, self.certificate_of_servers = self.authority.issue(), self.authority.issue()
        self.replace_file("password", PASSWORDS[0])
        self.replace_file("users", "user default on >app ~* &* +@all")
        self.nodes = [self.node() for _ in range(4 if mode == "quorum" else 2)]  # a drain needs a fourth
        self.pool = {
            "consistency": mode,
            "backends": self.backends(),
            "backend_tls": "site",
            "password_hosts": [HOST],
            "users": self.reference("users"),
        }
        self.members = self.found("abc", self.pool)
        self.a, self.b, self.c = self.members
        self.wait_until_healthy()

    def profiles_of(self, _member_name):
        return {"site": self.certificate.profile()}

    def member(self, member_name, pool=None, **cluster):
        listen = [f"{HOST}:{free_port()}", tls_listener("site")]
        return super().member(member_name, {**pool, "listen": listen}, **cluster)

    def server(self, *options):
        rights = ["default", "on", *(f">{one}" for one in PASSWORDS), "~*", "&*", "+@all"]
        events = [] if self.mode == "quorum" else ["--notify-keyspace-events", "KEAm"]
        return self.shard_server("--user", *rights, *events, *options, tls=self.certificate_of_servers)

    def node(self, *options):
        """Returns the servers of one backend."""
        return [self.server(*options) for _ in range(2 if self.mode in SHARDS else 1)]

    def backends(self):
        lists = [
            [{"address": one.address, "password": self.reference("password")} for one in node] for node in self.nodes
        ]
        return lists if self.mode in SHARDS else [servers[0] for servers in lists]

    def wait_until_healthy(self):
        for member in self.members:
            if self.mode in SHARDS:
                self.wait_for_copies(member, self.nodes)
            wait_until(lambda: all(member.state(node[0].address) == "up" for node in self.nodes), "the servers", 60)

    def reference(self, name):
        return "${file:%s}" % self.path(name)

    def replace_file(self, name, text):
        os.chmod(self.write(name + ".new", text), 0o600)
        os.replace(self.path(name + ".new"), self.path(name))

    def renew(self, change):
        counts = [len(one.proxy.events("renewed")) for one in self.members]
        change()
        for member, count in zip(self.members, counts):
            wait_until(lambda: len(member.proxy.events("renewed")) > count, "the renewal")

    def reload(self, **settings):
        """Changes the pool in each file. None removes a key."""
        self.pool = {key: value for key, value in {**self.pool, **settings}.items() if value is not None}
        for member in self.members:
            member.pools["p"] = {"protocol": "redis", "listen": member.pools["p"]["listen"], **self.pool}
            member.write_config()
            self.ok(member.proxy.reload())

    def apply(self, **settings):
        self.reload(**settings)
        self.ok(self.a.cli("apply", self.a.config, "--yes", "--password-file", self.write("app", "app")))

    def change(self, *words):
        return self.ok(self.a.cli(*words, "--yes"))

    def replica_of(self, node):
        return next(one for one in node if one is not self.primary_of(self.a, node))

    def migration(self):
        return json.loads(self.ok(self.a.cli("pool", "migration", "-o", "json")))[0]["state"]

    # -- the files -------------------------------------------------------------------------------

    def reload_limits(self):
        self.reload(max_clients=5000, client_idle_timeout="1h", busy_timeout="6s", pinned_connections=2000)
        self.reload(max_clients=None, client_idle_timeout=None, busy_timeout=None, pinned_connections=None)

    def reload_connections(self):
        self.reload(connections=2, keepalive="30s")
        self.check()
        self.reload(connections=None, keepalive=None)

    def add_and_remove_a_pool(self):
        backends = [self.redis().address]
        for member in self.members:
            member.pools["other"] = {"protocol": "redis", "listen": f"{HOST}:{free_port()}", "backends": backends}
        self.reload()
        wait_until(lambda: all(one.state(backends[0], "other") == "up" for one in self.members), "the new pool")
        for member in self.members:
            del member.pools["other"]
        self.reload()
        self.change("pool", "remove", "-p", "other")

    def renew_the_password_of_the_servers(self):
        self.renew(lambda: self.replace_file("password", PASSWORDS[1]))

    def renew_the_password_of_the_clients(self):
        self.renew(lambda: self.replace_file("users", "user default on >app >next ~* &* +@all"))

    def renew_the_certificates(self):
        self.renew(lambda: self.certificate.replace_with(self.authority.issue()))

    # -- the proxies -----------------------------------------------------------------------------

    def upgrade_the_proxies(self):
        for member in self.members:
            self.assertEqual(upgrade(self, member.proxy).old.wait(60 * TIME_FACTOR), 0)
            self.wait_for_voters(self.members, "abc")

    def transfer_the_leadership(self):
        leader = self.leader(self.members)
        self.ok(self.a.cli("member", "transfer-leader", next(one.name for one in self.members if one is not leader)))

    def restart_a_voter(self):
        """The proxy has no clients, as behind a load balancer, but it is the leader."""
        if self.leader(self.members) is not self.c:
            self.ok(self.a.cli("member", "transfer-leader", "c"))
        self.c.end()
        self.check()
        self.c.start().proxy.wait_until_ready()
        self.c.wait_until_caught_up()

    def add_and_remove_a_voter(self):
        joined = self.join("d", self.members, self.pool)
        self.wait_for_voters(self.members, "abcd")
        self.check()
        joined.end()
        self.change("member", "remove", "d")
        self.wait_for_voters(self.members, "abc")

    def add_and_stop_an_observer(self):
        joined = self.join("o", self.members, self.pool, role="observer")
        joined.proxy.wait_until_ready()
        joined.end()

    # -- the servers -----------------------------------------------------------------------------

    def tune_the_health_checks(self):
        self.change("pool", "set", "--probe-failures", 3)
        self.change("pool", "set", "--probe-failures", 2)

    def back_up(self):
        self.ok(self.a.cli("backup", "-p", "p", "--password-file", self.write("app", "app"), self.path("backup.zst")))

    def save(self):
        self.ok(self.a.cli("pool", "save"))

    def switch_over(self):
        for node in self.nodes:
            primary = self.primary_of(self.a, node)
            self.change("backend", "drain", primary.address)
            self.change("backend", "ready", primary.address)
        self.wait_until_healthy()

    def restart_a_drained_replica(self):
        replica = self.replica_of(self.nodes[0])
        self.change("backend", "drain", replica.address)
        replica.kill()
        replica.start()
        self.change("backend", "ready", replica.address)
        self.wait_until_healthy()

    def add_and_remove_a_replica(self):
        node, added = self.nodes[0], self.server()
        self.change("backend", "add", added.address, "--shard", node[0].address)
        self.wait_for_copies(self.a, [[added]])
        self.check()
        self.change("backend", "remove", added.address)

    def replace_a_server(self):
        node, new = self.nodes[1], self.server()
        old = self.primary_of(self.a, node) if self.mode in SHARDS else node[0]
        self.change("backend", "replace", old.address, new.address)
        node[node.index(old)] = new
        self.wait_until_healthy()

    def drain_a_server(self):
        self.change("backend", "drain", self.nodes[0][0].address)
        self.check()
        self.change("backend", "ready", self.nodes[0][0].address)
        self.wait_until_healthy()

    def change_the_consistency(self):
        self.change("pool", "set", "--consistency", next(one for one in SHARDS if one != self.mode))
        self.check()
        self.change("pool", "set", "--consistency", self.mode)

    # -- rollouts --------------------------------------------------------------------------------

    def roll_out(self, prefix, *words):
        self.change("pool", "rollout", "--prefix", prefix, *words)
        self.check()

    def compress(self):
        self.apply(compress_prefixes=[VALUES])

    def encrypt(self):
        self.replace_file("old-key", base64.b64encode(os.urandom(32)).decode())
        self.apply(compress_prefixes=None, encrypt_prefixes=[VALUES], encrypt_keys=[self.reference("old-key")])

    def rotate_the_key(self):
        self.replace_file("new-key", base64.b64encode(os.urandom(32)).decode())
        self.apply(encrypt_keys=[self.reference("new-key"), *self.pool.get("encrypt_keys", [])])
        self.check()
        self.apply(encrypt_keys=[self.reference("new-key")])

    def turn_leases_on_and_off(self):
        """Leases drop some writes on purpose, so their keys are not those of the load."""
        self.roll_out("leased:", "--leases", "on")
        self.roll_out("leased:", "--leases", "off")

    def turn_the_near_cache_on_and_off(self):
        self.roll_out(VALUES, "--near-cache", "on")
        self.roll_out(VALUES, "--near-cache", "off")

    # -- the ring --------------------------------------------------------------------------------

    def cancel_a_migration(self):
        """The targets cannot save, so the migration waits before its pause."""
        node = self.node("--save", "3600 1", "--rename-command", "BGSAVE", "")
        self.change("backend", "add", *(one.address for one in node), "--no-wait", "--skip-check")
        with Resp(node[0].address, tls=self.authority.client()) as target:
            target.ask("AUTH", PASSWORDS[0])
            wait_until(lambda: target.ask("DBSIZE") > 10, "the first copies")
        self.check()
        self.change("pool", "migration", "--cancel")
        self.assertEqual(self.migration(), "cancelled")

    def add_a_backend(self):
        self.nodes.append(self.node())
        self.change("backend", "add", *(one.address for one in self.nodes[-1]))
        self.wait_until_healthy()

    def change_a_weight(self):
        self.change("backend", "weight", self.nodes[0][0].address, 2)

    def remove_a_backend(self):
        self.change("backend", "remove", self.nodes.pop(0)[0].address, *["--whole-shard"] * (self.mode in SHARDS))
