"""The incident list: `quorate status` and its exit code, /readyz, the metrics, the log and
the timeline tell the same, for every kind of pool and for the cluster."""

import json
import re

import harness
from byzantine.liar import Liar
from drill.drills import Drill
from harness import HOST, free_port, slow
from harness.quorum import MAC_KEY
from harness.resp import Error, Resp
from harness.shard_faults import ask
from status.incident_checks import QUICK, IncidentTest, wait_until


class Alone(IncidentTest):
    def test_a_dead_backend_is_one_incident_that_all_pages_tell(self):
        proxy, servers = self.redis_pool(3, **QUICK)
        self.wait_until_well(proxy)
        self.assertRegex(self.ok(self.cli(proxy, "status", "--strict")), r"\AAll is well\n\nCLUSTER +MEMBER")
        self.assertEqual(proxy.metric("quorate_pool_incident"), 0)
        keys = self.owners(proxy, [f"k{number}" for number in range(1000)])
        share = list(keys.values()).count(servers[0].address) / 10

        servers[0].kill()
        wait_until(lambda: proxy.backend_state(servers[0].address) == "ejected", "the ejection")
        incident = self.incident(proxy, "unavailable:p", "connection refused")
        self.assertAlmostEqual(int(re.search(r"about (\d+) %", incident["what"])[1]), share, delta=8)
        status = self.cli(proxy, "status")
        self.assertEqual(status.returncode, 1)
        self.assertRegex(
            status.stdout,
            rf"\Ap +DOWN +refuses writes and reads of about .*{servers[0].address}: "
            r"connection refused\n.* down \d.*\n +next: start the server again",
        )
        self.assertEqual(self.cli(proxy, "status", "-o", "json").returncode, 1)
        self.assertIn("\x1b[1;31mp  DOWN", self.on_terminal(proxy, "status"))
        code, ready = proxy.get("/readyz?verbose")
        self.assertEqual((code, f"{servers[0].address}: connection refused" in ready), (200, True))
        self.assertEqual(proxy.metric("quorate_pool_down", pool="p"), 1)
        self.assertEqual(proxy.metric("quorate_pool_incident", pool="p", kind="unavailable"), 1)
        self.assert_valid_metrics(proxy.get("/metrics")[1])
        with Resp(proxy.address()) as client:
            wait_until(lambda: client.ask("QUORATE", "STATUS")[1].startswith(b"down: p refuses"), "RESP")

        servers[0].start()
        self.wait_until_well(proxy)
        wait_until(lambda: len(self.lines_of(proxy, "unavailable:p")) == 2, "the end in the log")
        began, ended = self.lines_of(proxy, "unavailable:p")
        self.assertRegex(began, 'level=error event="pool refuses writes" pool=p .*connection refused')
        self.assertRegex(ended, r'event="pool accepts writes again" pool=p after=[\d.]+m?s')
        story = re.findall(r'event="(backend [^"]*)"', proxy.log())
        self.assertEqual(
            [one for one in story if one != "backend has restarted"],
            ["backend down", "backend ejected", "backend connected", "backend in use"],
        )
        events = self.timeline(proxy)["events"]
        self.assertEqual(
            [one["kind"] for one in events if not one["kind"].startswith("incident")],
            ["noticed", "ejected", "ring_changed", "connected", "ring_changed", "in_use"],
        )
        self.assertEqual(self.timeline(proxy, events[-1]["time_ms"] + 1)["events"], [])
        self.assertEqual(proxy.get("/api/v1/timeline?since_ms=x")[0], 400)

    def test_rehash_and_spares_only_degrade_and_the_advice_works(self):
        servers = [self.memcached() for _ in range(5)]
        spare = {"address": servers[4].address, "spare": True}
        pool = {"protocol": "memcached", **QUICK}
        proxy = self.quorate(
            {
                "p": {**pool, "on_eject": "rehash", "backends": [one.address for one in servers[:2]]},
                "s": {**pool, "on_eject": "spare", "backends": [servers[2].address, servers[3].address, spare]},
            }
        )
        self.wait_until_well(proxy)
        servers[0].kill()
        servers[2].kill()
        incident = self.incident(proxy, "backends_out:p", "other backends have their keys")
        self.incident(proxy, "backends_out:s", "spares have their keys")
        self.assertEqual(self.cli(proxy, "status").returncode, 0)
        self.assertEqual(self.cli(proxy, "status", "--strict").returncode, 1)
        self.ok(self.follow(incident, "--yes", NEW_ADDRESS=self.memcached().address))
        wait_until(lambda: proxy.status()["pools"][0]["healthy"], "the pool to be healthy")
        servers[3].kill()
        self.incident(proxy, "unavailable:s", servers[3].address)

    def test_a_wrong_password_and_a_wrong_protocol_are_named(self):
        right, locked, other = self.redis(), self.redis("--requirepass", "secret"), self.memcached()
        proxy = self.quorate(
            {
                "p": {"backends": [right.address, {"address": locked.address, "password": "wrong"}], **QUICK},
                "m": {"backends": [other.address], **QUICK},
            },
            ready=False,
        )
        incident = self.incident(proxy, "unavailable:p", "wrong password or user: WRONGPASS")
        protocol = self.incident(
            proxy, "unavailable:m", "does not speak the pool's protocol", "refuses all writes", "min_up"
        )
        self.assertIn(other.address, self.follow(protocol).stdout)
        self.assertRegex(proxy.get("/readyz?verbose")[1], rf"{locked.address}: wrong password")
        self.assertRegex(self.ok(self.cli(proxy, "backend", "list")), rf"{locked.address}.*\twrong password")
        table = self.on_terminal(proxy, "backend", "list")
        self.assertRegex(table, r"(?s)\APOOL .*SINCE +REASON.*WRONGPASS")
        self.assertLessEqual(max(map(len, table.splitlines())), 100)

        with open(proxy.config) as file:
            self.write(proxy.config, file.read().replace('"wrong"', '"secret"'))
        self.ok(self.follow(incident))
        wait_until(lambda: proxy.metric("quorate_pool_down", pool="p") == 0, "the pool to serve")

    @slow
    def test_a_server_that_is_full_or_a_replica_refuses_writes_although_it_answers(self):
        full, replica = self.redis("--maxmemory", "1"), self.redis("--replicaof", HOST, str(free_port()))
        lonely = self.redis("--min-replicas-to-write", "1")
        proxy = self.quorate(
            {
                "p": {"backends": [full.address, self.redis().address]},
                "r": {"backends": [replica.address]},
                "n": {"backends": [lonely.address]},
            }
        )

        def is_told(pool):
            with Resp(proxy.address(pool)) as client:
                client.ask_all([("SET", f"k{number}", "v") for number in range(30)])
            return proxy.metric("quorate_pool_incident", pool=pool, kind="writes_refused")

        wait_until(lambda: is_told("p"), "the refusals to be told")
        incident = self.incident(proxy, "writes_refused:p", "refuses writes of about", "OOM", "maxmemory")
        self.assertEqual((incident["backend"], incident["severity"]), (full.address, "down"))
        self.assertIn("answers writes with OOM", self.ok(self.cli(proxy, "backend", "list")))
        wait_until(lambda: is_told("r"), "the refusals to be told")
        self.incident(proxy, "writes_refused:r", "refuses writes of all keys", "READONLY")
        wait_until(lambda: is_told("n"), "the refusals to be told")
        self.incident(proxy, "writes_refused:n", "NOREPLICAS", "replicas")

    def test_a_drill_is_named_as_the_cause(self):
        proxy, servers = self.redis_pool(2, **QUICK)
        with Drill(proxy, title="a test") as drill:
            drill.fault("dead", 600, backends=[servers[0].address])
            incident = self.incident(proxy, "unavailable:p", "(injected by drill 1)")
            self.assertRegex(self.cli(proxy, "status").stdout, r"Drill 1 runs: .*\n  injected now: backend")
            self.assertIn("drill=1", proxy.events("backend down")[0])
            self.ok(self.follow(incident))
            self.wait_until_well(proxy)

    def test_discovery_without_an_answer_and_with_a_dead_primary(self):
        primary, port = self.redis(), free_port()
        proxy = self.quorate(
            {"p": {"discovery": "sentinel", "sentinel_name": "m", "backends": [f"{HOST}:{port}"], **QUICK}}, ready=False
        )
        self.assertEqual(self.incident(proxy, "discovery:p", "refused")["severity"], "down")
        file = self.write(
            "sentinel.conf",
            f"bind {HOST}\nport {port}\ndir {self.folder}\nsentinel monitor m {HOST} {primary.port} 1\n",
        )
        self.spawn(["redis-server", file, "--sentinel"], self.path("sentinel.log"))
        self.wait_until_well(proxy)
        primary.kill()
        self.incident(proxy, "unavailable:p", primary.address, "Sentinel")

    @slow
    def test_a_thousand_dead_backends_take_a_few_lines(self):
        port = free_port()
        dead = [f"127.1.{number // 250}.{number % 250 + 1}:{port}" for number in range(1000)]
        proxy = self.quorate(
            {
                "p": {
                    "backends": dead,
                    "eject_after": 0,
                    "probe_interval": "1m",
                    "reconnect_backoff": "1m",
                    "reconnect_backoff_max": "1m",
                }
            },
            workers=1,
            ready=False,
        )
        incident = self.incident(proxy, "unavailable:p", "1000 of 1000 servers are gone")
        self.assertLess(len(json.dumps(incident)), 1500)
        self.assertLess(len(self.cli(proxy, "status").stdout.split("\n\n")[0].splitlines()), 12)


class InQuorumPool(IncidentTest):
    @slow
    def test_the_loss_of_a_majority_and_the_recovery_that_is_advised(self):
        servers = [self.redis() for _ in range(3)]
        (member,) = self.found(
            "a", {"consistency": "quorum", "replicas": 3, "backends": [one.address for one in servers]}
        )
        proxy = member.proxy
        self.wait_until_well(proxy)
        servers[0].kill()
        self.incident(proxy, "fewer_copies:p", "fewer than 3 copies of all keys")
        wait_until(lambda: self.lines_of(proxy, "fewer_copies:p"), "the line in the log")
        self.assertEqual(member.cli("status").returncode, 0)
        servers[1].kill()
        incident = self.incident(proxy, "unavailable:p", "2 of 3 servers are gone")
        self.assertEqual(incident["what"], "refuses all writes and reads")
        status = member.cli("status")
        self.assertEqual((status.returncode, status.stdout.count("DEGRADED")), (1, 0))
        with Resp(proxy.address()) as client:
            self.assertIsInstance(client.ask("SET", "k", "v"), Error)
        wait_until(lambda: all(member.state(one.address) == "ejected" for one in servers[:2]), "both to go")
        self.assertIn("recover 4096 slots", self.ok(self.follow(incident)))

        def restarted_in_use():
            return [line for line in proxy.events("backend in use") if servers[2].address not in line]

        in_use = restarted_in_use()
        servers[0].start()
        servers[1].start()
        incident = self.incident(proxy, "unavailable:p", "4096 of 4096 slots lost a majority")
        wait_until(lambda: "--without" not in self.incident(proxy, "unavailable:p")["command"], "both")
        self.assertEqual(restarted_in_use(), in_use)
        self.incident(proxy, "unavailable:p", "cannot be filled")
        wait_until(lambda: member.cli("pool", "recover", "--yes").returncode == 0, "the recovery")
        self.acknowledge_loss(member)
        self.wait_until_well(proxy)
        for name in ("fewer_copies:p", "unavailable:p"):
            wait_until(lambda one=name: "after=" in self.lines_of(proxy, one)[-1], "the end in the log")
            ends = ["after=" in line for line in self.lines_of(proxy, name)]
            self.assertEqual(ends, [False, True] * (len(ends) // 2))
        # A recovery leaves one copy. The pool has all copies only when the servers are filled.
        self.assertNotRegex(proxy.log(), '(?s)"pool has all copies again".*"slots move".* waiting=[1-9]')

    @slow
    def test_a_server_that_returns_empty_is_connected_then_filled_then_in_use(self):
        servers = [self.redis() for _ in range(3)]
        members = self.found(
            "abc", {"consistency": "quorum", "replicas": 3, "backends": [one.address for one in servers]}
        )
        for member in members:
            self.wait_until_well(member.proxy)
            member.wait_until_caught_up()
        began = self.timeline(members[0].proxy)["now_ms"]
        servers[0].kill()
        for member in members:
            wait_until(lambda one=member: one.state(servers[0].address) == "ejected", "the ejection")
        servers[0].start()
        for member in members:

            def events(proxy=member.proxy):
                return [
                    one
                    for one in self.timeline(proxy, began)["events"]
                    if one["backend"] == servers[0].address and not one["kind"].startswith("incident")
                ]

            wait_until(lambda: events()[-1]["kind"] == "in_use", "the server to be in use", 60)
            kinds = [one["kind"] for one in events()]
            self.assertEqual((kinds.count("in_use"), "connected" in kinds), (1, True), kinds)
            seen_by = next(one["seen_by"] for one in events() if one["kind"] == "ejected")
            self.assertTrue(len(seen_by) >= 2 and set(seen_by) <= set("abc"), seen_by)
            story = re.findall(rf'event="backend ([^"]*)".*{servers[0].address}', member.proxy.log())
            # A busy machine may lose the server more than once, but no step has two lines.
            self.assertFalse(any(one == other for one, other in zip(story, story[1:])), story)
            self.assertRegex(", ".join(story), "down, .*has restarted, .*in use")
            self.assertNotRegex(member.proxy.log(), r'readmitted|"backend up"|member[ =]\d+\b')

    @slow
    def test_full_replicas_first_miss_writes_and_then_refuse_them(self):
        servers = [self.redis() for _ in range(3)]
        (member,) = self.found(
            "a", {"consistency": "quorum", "replicas": 3, "backends": [one.address for one in servers]}
        )
        self.wait_until_well(member.proxy)

        def severities():
            with Resp(member.proxy.address()) as client:
                client.ask("SET", "k", "v")
            return [
                one["severity"]
                for one in member.proxy.status()["incidents"]["active"]
                if one["kind"] == "writes_refused"
            ]

        for server, severity in zip(servers, ("degraded", "down")):
            ask(server, "CONFIG", "SET", "maxmemory", "1")
            wait_until(lambda wanted=severity: severities() == [wanted], severity, 40)

    @slow
    def test_an_outvoted_server_that_passes_its_checks_but_refuses_requests_is_named(self):
        liar = Liar(self.redis())
        self.addCleanup(liar.close)
        denying = self.redis()
        self.other_pools = {
            "q": {"consistency": "quorum", "backends": [one.address for one in (denying, self.redis(), self.redis())]}
        }
        backends = [liar.address, *(self.redis().address for _ in range(3))]
        (member,) = self.found("a", {"consistency": "byzantine", "mac_key": MAC_KEY, "backends": backends})
        self.wait_until_well(member.proxy)

        def is_named(pool, server, code):
            with Resp(member.proxy.address(pool)) as client:
                self.assertEqual(client.ask("SET", "k", "v"), b"OK")
            return any(
                (one["id"], one["severity"]) == (f"writes_refused:{pool}", "degraded")
                and f"{server.address}: answers the pool's requests with {code}" in json.dumps(one)
                for one in member.proxy.status()["incidents"]["active"]
            )

        liar.mode = "-BUSY"
        ask(denying, "ACL", "SETUSER", "default", "-evalsha")
        wait_until(lambda: is_named("q", denying, "NOPERM") & is_named("p", liar, "BUSY"), "both servers to be named")
        liar.mode = "-MASTERDOWN"
        wait_until(lambda: is_named("p", liar, "MASTERDOWN"), "an error that the protocol does not know to be named")

    def test_a_server_with_data_says_why_it_may_not_join(self):
        (member,) = self.found(
            "a", {"consistency": "quorum", "replicas": 3, "backends": [self.redis().address for _ in range(3)]}
        )
        full = self.redis()
        ask(full, "SET", "precious", 1)
        self.ok(member.cli("backend", "add", "--yes", full.address, "--no-wait", "--skip-check"))
        self.incident(member.proxy, "backends_out:p", "its database is not empty")
        self.assertRegex(self.ok(member.cli("backend", "list")), rf"{full.address}.*is not empty")

    @slow
    def test_a_shard_has_one_copy_and_then_none(self):
        ((primary, replica),) = shards = self.shard_servers()
        (member,) = self.found_with_shards(shards, "async")
        proxy = member.proxy
        self.wait_until_well(proxy)
        self.wait_for_copies(member, shards)
        primary.kill()
        wait_until(lambda: self.primary_of(member, shards[0]) is replica, "the failover")
        self.incident(proxy, "one_copy:p", f"{primary.address}: connection refused")
        self.assertIn(
            ("primary_changed", replica.address),
            [(one["kind"], one["backend"]) for one in self.timeline(proxy)["events"]],
        )
        replica.kill()
        incident = self.incident(proxy, "unavailable:p", "refuses all writes", "min_up")
        self.assertEqual(member.cli("status").returncode, 1)
        self.assertEqual([(one["copies"], one["only_one_copy"]) for one in self.shards(member)], [(0, False)])
        self.assertEqual(proxy.metric("quorate_shard_copies") + proxy.metric("quorate_shard_only_one_copy"), 0)
        self.assertNotIn("one copy", proxy.get("/readyz?verbose")[1])
        self.ok(self.follow(incident, "--yes", "--no-wait", NEW_ADDRESS=self.shard_server().address))
        wait_until(lambda: proxy.metric("quorate_pool_down") == 0, "the shard to serve", 40)


class Cluster(IncidentTest):
    @slow
    def test_members_are_down_by_name_and_history_is_not_news(self):
        servers = [self.redis(), self.redis()]
        pool = {"backends": [one.address for one in servers]}
        a, b, c = members = self.found("abc", pool)
        self.wait_until_well(a.proxy)
        wait_until(lambda: a.cli("backend", "eject", servers[0].address, "--yes").returncode == 0, "a change")
        incident = self.incident(a.proxy, "unavailable:p", "ejected by an operator")
        wait_until(lambda: self.follow(incident).returncode == 0, "the advice to work")
        self.wait_until_well(a.proxy)

        # Audit notes wait for a member that is down, so c would get them after its restart.
        wait_until(lambda: 'outcome=succeeded what="backend ready' in c.proxy.log(), "the audit notes")
        c.kill()
        incident = self.incident(a.proxy, "member_down:c", "connection refused")
        wait_until(lambda: re.search(r"(?m)^c\t.*\tdown [\d.]+ m?s\t", a.cli("member", "list").stdout), "c")
        wait_until(lambda: self.follow(incident, "--dry-run").returncode == 0, "the advice to work")
        wait_until(lambda: self.lines_of(a.proxy, "member_down:c"), "the line in the log")
        b.kill()
        self.incident(a.proxy, "no_leader", "reaches 1 of 3 voters", "member b  ")
        status = a.cli("status")
        self.assertEqual(status.returncode, 5)
        self.assertRegex(status.stdout, r"(?m)^the cluster +DOWN +has no majority")
        self.assertEqual(a.proxy.metric("quorate_cluster_incidents", kind="no_leader"), 1)

        b.start()
        c.start()
        self.leader(members)
        for late in (c, self.join("d", members, pool), self.join("o", members, pool, role="observer")):
            wait_until(lambda one=late: one.proxy.events("caught up"), "one line for the history")
            self.assertEqual(len(late.proxy.events("caught up")), 1)
            self.assertNotRegex(late.proxy.log(), r"eject|define pool|pool refuses|member[ =]\d+\b")
        wait_until(lambda: "after=" in self.lines_of(a.proxy, "member_down:c")[-1], "the end in the log")

    def test_a_backend_that_only_one_proxy_cannot_use(self):
        server = self.redis("--requirepass", "secret")

        def pool(password):
            return {"backends": [{"address": server.address, "password": password}, other]}

        other = self.redis().address
        (voter,) = self.found("a", pool("secret"))
        observer = self.join("o", [voter], pool("wrong"), role="observer")
        self.incident(observer.proxy, "unavailable:p", "wrong password", "fails for this proxy, but is not ejected")
        self.incident(voter.proxy, "proxy_impaired:o", "wrong password")
        self.assertEqual(voter.proxy.metric("quorate_pool_down"), 0)


if __name__ == "__main__":
    harness.main()
