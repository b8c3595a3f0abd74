"""A script that never ends takes one server, and no second one. The kill commands reach it wherever it
runs, every proxy refuses it until an operator allows it, and the scripts of other clients go on."""

import hashlib
import json

import harness
from harness import slow, wait_until
from harness.quorum import QuorumTest
from harness.resp import Error, Resp, encode
from harness.shards import ShardsTest
from limits.hoarders import Neighbour

LOOP = "while true do end"
WRITING_LOOP = "redis.call('incr', KEYS[1]) while true do end"
INNOCENT = "return redis.call('incr', KEYS[1])"
LIBRARY = (
    "#!lua name=loops\nredis.register_function('spin', function() while true do end end)\n"
    "redis.register_function('fine', function() return 1 end)"
)
# The servers stay silent for longer than the proxies wait. With the defaults, both times are 5 s.
SERVER = ("--busy-reply-threshold", "1000")
POOL = {"busy_timeout": "500ms"}
USERS = "\n".join(
    f"user {name} on {login} ~* &* +@all"
    for name, login in (("default", "nopass"), ("app", ">secret"), ("bank", ">secret"))
)
SHARED = "while ARGV[1] == 'loop' do end return 1"


def name_of(script):
    return hashlib.sha1(script.encode()).hexdigest()


def is_busy(server):
    with Resp(server.address) as direct:
        return direct.ask("PING") != b"PONG"


class BusyScripts(ShardsTest, QuorumTest):
    workers = 2

    def is_refused(self, member, *command):
        """Returns the error if the proxy refuses the script. Any other reply must be a failure."""
        with Resp(member.proxy.address()) as client:
            reply = client.ask(*command)
        self.assertIsInstance(reply, Error)
        return reply.decode() if b"is refused" in reply else None

    def retry_until_refused(self, members, *command):
        """Retries as an application would: at once, and through any proxy."""
        for member in members:
            refusal = wait_until(lambda: self.is_refused(member, *command), "the script to be refused")
        return refusal

    def serves_scripts(self, member, key="other"):
        with Resp(member.proxy.address()) as client:

            def runs():
                reply = client.ask("EVAL", INNOCENT, 1, key)
                self.assertNotIn(b"is refused", reply if isinstance(reply, Error) else b"")
                return isinstance(reply, int)

            wait_until(runs, "an innocent script to run")

    def status(self, member):
        return member.cli("status").stdout

    @slow
    def test_quorum_a_script_that_has_written_takes_one_server_and_status_says_what_to_do(self):
        members, servers = self.quorum(options=SERVER, **POOL)
        self.wait_for_transactions(members)
        for member in members:
            self.serves_scripts(member)
        refusal = self.retry_until_refused(members, "EVAL", WRITING_LOOP, 1, "k")
        self.assertIn(f"quorate script allow {name_of(WRITING_LOOP)} -p p", refusal)
        self.assertTrue(
            self.is_refused(
                members[1],
                "EVALSHA",
                Resp(members[1].proxy.address()).ask("SCRIPT", "LOAD", WRITING_LOOP),
                1,
                "elsewhere",
            )
        )
        (taken,) = filter(is_busy, servers)
        self.assertTrue(Resp(members[2].proxy.address()).ask("SCRIPT", "KILL").startswith(b"UNKILLABLE"))
        for member in members:
            self.serves_scripts(member, "k")
            wait_until(lambda: "UNKILLABLE" in self.status(member), "status to tell")
        self.assertIn(f"SHUTDOWN NOSAVE to {taken.address}", self.status(members[0]))
        self.assertIn(name_of(WRITING_LOOP), self.status(members[0]))
        self.assertTrue(taken.child.runs())
        taken.kill()

    @slow
    def test_quorum_a_killed_script_runs_nowhere_else_until_it_is_allowed(self):
        members, servers = self.quorum(options=("--busy-reply-threshold", "20"), proxies="a")
        script = "if ARGV[1] == 'loop' then while true do end end return 1"
        client, killer = Resp(members[0].proxy.address()), Resp(members[0].proxy.address())
        client.send("EVAL", script, 1, "k", "loop")
        wait_until(lambda: killer.ask("SCRIPT", "KILL") == b"OK", "the script to be killed")
        self.assertIn(b"is refused", client.read())
        self.assertFalse(any(map(is_busy, servers)))
        self.assertTrue(self.is_refused(members[0], "EVAL", script, 1, "k", "end"))
        self.assertEqual(members[0].cli("script", "allow", "0" * 40).returncode, 1)
        self.ok(members[0].cli("script", "allow", name_of(script), "-p", "p"))
        wait_until(lambda: client.ask("EVAL", script, 1, "k", "end") == 1, "the script to run")
        wait_until(lambda: "All is well" in self.status(members[0]), "the incident to end")

    @slow
    def test_shards_a_script_with_a_placement_guard_is_refused_by_its_own_name(self):
        shards = self.shard_servers(2, options=("--busy-reply-threshold", "20"))
        (member,) = self.found_with_shards(shards, "async")
        script = "while true do redis.call('get', ARGV[1]) end"
        with Resp(member.proxy.address()) as client:
            client.send("EVALSHA", client.ask("SCRIPT", "LOAD", script), 1, "k", "k")
            wait_until(lambda: name_of(script) in self.status(member), "status to name the script")
            self.assertTrue(self.is_refused(member, "EVAL", script, 1, "k", "k"))
        with Resp(member.proxy.address()) as killer:
            self.assertEqual(killer.ask("SCRIPT", "KILL"), b"OK")

    @slow
    def test_shards_the_promoted_replica_is_spared_and_the_kill_reaches_the_former_primary(self):
        calls = {
            "async": ([("EVAL_RO", LOOP, 1, "k")], "SCRIPT"),
            "all": ([("MULTI",), ("FCALL", "spin", 1, "k"), ("EXEC",)], "FUNCTION"),
        }
        for names, (mode, (commands, kind)) in zip(("abc", "def"), calls.items()):
            with self.subTest(mode):
                (servers,) = self.shard_servers(options=SERVER)
                members = self.found_with_shards([servers], mode, names, **POOL)
                clients = [Resp(one.proxy.address()) for one in members]
                clients[0].ask("FUNCTION", "LOAD", LIBRARY)
                self.serves_scripts(members[2])
                clients[0].send_raw(b"".join(encode(*one) for one in commands))
                wait_until(lambda: self.primary_of(members[1], servers) is servers[1], "the failover")
                for client in clients[1:]:
                    self.assertIn(b"is refused", b"".join(client.ask_all(commands)))
                self.assertEqual([is_busy(one) for one in servers], [True, False])
                self.serves_scripts(members[2])
                wait_until(lambda: f"send {kind} KILL" in self.status(members[2]), "status to tell")
                self.assertEqual("spin" in self.status(members[2]), kind == "FUNCTION")
                for path in ("/api/v1/status", "/api/v1/timeline", "/readyz?verbose"):
                    self.assertNotIn("spin", members[2].get(path)[1])
                self.assertEqual(clients[2].ask(kind, "KILL"), b"OK")
                self.wait_for_copies(members[0], [servers])

    def login(self, member, user):
        client = self.enterContext(Resp(member.proxy.address()))
        self.assertEqual(client.ask("AUTH", user, "secret"), b"OK")
        return client

    def check_one_user_is_refused(self, members, servers):
        """The script of user app blocks a server. Returns when it has been killed."""
        for member in members:
            self.assertEqual(
                self.login(member, "bank").ask_all(
                    [("EVAL", SHARED, 1, "k", "end"), ("EVAL", INNOCENT, 1, member.name)]
                ),
                [1, 1],
            )
        self.login(members[0], "app").send("EVAL", SHARED, 1, "k", "loop")
        for member in members:
            wait_until(lambda: "new scripts are refused for the user of" in self.status(member), "status to tell")
        for member in members:
            app, bank = self.login(member, "app"), self.login(member, "bank")
            self.assertIn(b"is refused, because it has kept", app.ask("EVAL", SHARED, 1, "k", "end"))
            for key in "abc":
                self.assertIn(b"is refused, because it is new", app.ask("EVAL", SHARED + " ", 1, key, "loop"))
            for client, script in ((bank, SHARED), (bank, f"return 1 --{member.name}"), (app, INNOCENT)):
                self.assertEqual(client.ask("EVAL", script, 1, "k" + member.name, "end"), 1)
        self.assertEqual(sum(map(is_busy, servers)), 1)
        self.assertEqual(bank.ask("SCRIPT", "KILL"), b"OK")
        wait_until(lambda: app.ask("EVAL", "return 2", 1, "k") == 2, "a new script to run")
        self.assertIn(b"is refused", app.ask("EVAL", SHARED, 1, "k", "end"))

    @slow
    def test_shards_only_the_user_of_a_loop_is_refused_and_also_its_new_scripts(self):
        (servers,) = self.shard_servers(options=SERVER)
        members = self.found_with_shards([servers], "all", "abc", users=USERS, **POOL)
        self.check_one_user_is_refused(members, servers)

    @slow
    def test_quorum_only_the_user_of_a_loop_is_refused_and_also_its_new_scripts(self):
        members, servers = self.quorum(options=SERVER, users=USERS)
        self.wait_for_transactions(members)
        self.check_one_user_is_refused(members, servers)

    @slow
    def test_quorum_a_user_whose_calls_were_sent_with_the_loop_is_not_blamed(self):
        self.workers = 1
        (member,), servers = self.quorum(proxies="a", options=SERVER, users=USERS)
        app, banks = self.login(member, "app"), [self.login(member, "bank") for _ in range(12)]
        self.assertEqual([app.ask("EVAL", SHARED, 1, "k", "end"), banks[0].ask("EVAL", INNOCENT, 1, "k2")], [1, 1])
        app.send("EVAL", SHARED, 1, "k", "loop")
        for key, bank in enumerate(banks):
            bank.send("EVAL", INNOCENT, 1, key)
        wait_until(lambda: name_of(SHARED) in self.status(member), "status to tell")
        bank = self.login(member, "bank")
        self.assertEqual(bank.ask("EVAL", "return 7", 1, "other"), 7)
        self.assertEqual(bank.ask("SCRIPT", "KILL"), b"OK")
        wait_until(lambda: name_of(INNOCENT) not in self.status(member), "the calls of bank to be allowed")

    @slow
    def test_the_names_of_functions_and_users_need_the_token_and_the_printed_command_works(self):
        (servers,) = self.shard_servers(options=SERVER)
        (member,) = self.found_with_shards([servers], "async", users=USERS, **POOL)
        app = self.login(member, "app")
        app.ask("FUNCTION", "LOAD", LIBRARY)
        app.send("FCALL", "spin", 1, "k")
        wait_until(lambda: "is function spin of user app" in self.status(member), "status to tell")
        self.assertIn(f"quorate script allow {name_of('spin')} -p p", self.status(member))
        self.assertIn(b"quorate script allow spin -p p", self.login(member, "app").ask("EVAL", "return 1", 0))
        pages = [member.get(path) for path in ("/api/v1/status", "/readyz?verbose")]
        self.ok(member.cli("script", "allow", name_of("spin"), "-p", "p"))
        wait_until(lambda: name_of("spin") not in self.status(member), "the refusal to end")
        member.cli("script", "allow", "spin")
        self.assertNotRegex(str([pages, member.get("/api/v1/timeline")]), r"\bspin\b|user app")

    @slow
    def test_a_variant_that_is_sent_before_the_verdict_waits_for_it(self):
        (servers,) = self.shard_servers(options=SERVER)
        (member,) = self.found_with_shards([servers], "async", **POOL)
        with Resp(member.proxy.address()) as client:
            self.assertIsInstance(client.ask("EVAL", LOOP, 1, "k"), Error)
            self.assertIn(b"is refused, because it is new", client.ask("EVAL", LOOP + " ", 1, "k"))
            servers[0].kill()
            wait_until(lambda: client.ask("EVAL", "return 2", 1, "k") == 2, "a new script to run")

    @slow
    def test_below_cluster_version_4_the_other_proxies_refuse_the_script_for_all_users(self):
        (servers,) = self.shard_servers(options=SERVER)
        pool = {"consistency": "async", "backends": [[one.address for one in servers]], "users": USERS, **POOL}
        a, b, _ = members = self.found("abc", pool, max_cluster_version=3)
        self.wait_for_copies(a, [servers])
        self.login(a, "app").send("EVAL", LOOP, 1, "k")
        for member in members:
            wait_until(lambda: name_of(LOOP) in self.status(member), "status to name the script")
        self.assertIn(b"is refused", self.login(b, "bank").ask("EVAL", LOOP, 1, "k"))
        self.assertIn(b"because it is new", self.login(a, "app").ask("EVAL", LOOP + " ", 1, "k"))
        self.assertEqual(self.login(b, "bank").ask("SCRIPT", "KILL"), b"OK")
        self.ok(b.cli("script", "allow", name_of(LOOP)))
        wait_until(lambda: name_of(LOOP) not in self.status(a), "the records to go")

    def test_rehash_innocent_scripts_before_behind_and_beside_the_loop_go_on(self):
        servers = [self.redis(*SERVER, "--requirepass", "secret") for _ in range(3)]
        backends = [{"address": one.address, "password": "secret", "db": 2} for one in servers]  # SELECT gets -BUSY
        proxy = self.quorate(
            {
                "p": {
                    "backends": backends,
                    "on_eject": "rehash",
                    "users": "user default on nopass ~* &* +@all -@dangerous",
                    **POOL,
                }
            }
        )
        refusals = []

        def call(script):
            with Resp(proxy.address()) as client:
                reply = client.ask("EVAL", script, 1, "k")
            if isinstance(reply, Error) and b"is refused" in reply:
                refusals.append(reply)

        forges_busy = "if redis.call('incr', KEYS[1]) % 2 == 0 then return redis.error_reply('BUSY x') end"
        for script in forges_busy, INNOCENT, "return 'before'", "return 'behind'":
            call(script)  # the user's new scripts will be refused
        with Neighbour(lambda _: call(INNOCENT)), Neighbour(lambda _: call(forges_busy)):
            with Resp(proxy.address()) as client:
                client.ask_all([("EVAL", script, 1, "k") for script in ("return 'before'", LOOP, "return 'behind'")])
                wait_until(lambda: b"is refused" in client.ask("EVAL", LOOP, 1, "k"), "the script to be refused")
                self.assertIn(name_of(LOOP).encode(), client.ask("EVAL", LOOP, 1, "other"))
                for word in "before", "behind":
                    wait_until(lambda: client.ask("EVAL", f"return '{word}'", 1, "k") == word.encode(), word)
                self.assertEqual(client.ask("SCRIPT", "KILL"), b"OK")
                wait_until(lambda: client.ask("SCRIPT", "KILL").startswith(b"NOTBUSY"), "no other server to be busy")
                self.assertIn(b"belongs to quorate", client.ask("EVAL", f"{LOOP}\n--quorate:{name_of(INNOCENT)}", 0))
        self.assertEqual(refusals, [])
        self.assertEqual(json.dumps(proxy.status()).count("every call"), 1)


del ShardsTest, QuorumTest

if __name__ == "__main__":
    harness.main()
