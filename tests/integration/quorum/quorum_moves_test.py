"""Backends of a quorum pool are added, removed, emptied and replaced under load. Slots move with
their keys, clients notice nothing, and all replicas are equal afterwards."""

import itertools

import harness
from harness import HOST, effort, free_port, slow, wait_until
from harness.links import Links
from harness.resp import Resp
from quorum.moves import META, MovesTest


@slow
class Moves(MovesTest):
    def test_a_backend_returns_empty_and_then_another_one_dies(self):
        members, servers = self.quorum(backends=5)
        record = self.record(members)
        self.go_on(record)
        for number in range(effort(2)):
            servers[number].kill()
            self.go_on(record)
            self.come_back(servers[number], members)
            self.wait_until_settled(members)
            self.go_on(record, 0.5)
        self.judge(record, members)
        self.wait_until_the_same(servers)

    def test_each_proxy_shows_how_far_a_resync_is_before_any_slot_has_arrived(self):
        members, servers = self.quorum(sweep_rate=200)
        observer = self.join(
            "o", members, {**members[0].pools["p"], "listen": f"{HOST}:{free_port()}"}, role="observer"
        )
        with Resp(members[0].proxy.address(), 30) as client:
            for first in range(0, 12000, 500):
                client.ask_all([("SET", key, "v") for key in range(first, first + 500)])
        servers[0].kill()
        self.come_back(servers[0], members)

        def copied(member):
            slots = self.replication(member)[0]["slots"]
            return slots.get("copied", 0) / 4096 if slots["moving"] == 4096 else 0

        for member, share in ((members[0], 0.05), (observer, 0.1)):
            wait_until(lambda member=member, share=share: share < copied(member) < 0.9, "some progress", 60)
        self.assertRegex(observer.cli("status").stderr, r"about \d+ % of the keys of the moving slots are copied")

    def test_large_values_reach_a_backend_that_returns_in_parts(self):
        members, servers = self.quorum()
        reads = {
            "l": ("LRANGE", "l", "0", "-1"),
            "e": ("SMEMBERS", "e"),
            "h": ("HGETALL", "h"),
            "z": ("ZRANGE", "z", "0", "-1", "WITHSCORES"),
        }
        with Resp(members[0].proxy.address(), 30) as client:
            for first in range(0, 20000, 1000):
                numbers = range(first, first + 1000)
                client.ask("RPUSH", "l", *[f"element {i % 99} of a list that is a long one" for i in numbers])
                client.ask("SADD", "e", *[f"member {i}" for i in numbers])
                client.ask("HSET", "h", *[text for i in numbers for text in (f"field {i}", f"{-i}")])
                client.ask("ZADD", "z", *[text for i in numbers for text in (i / 7, f"member {i}")])
        servers[0].kill()
        self.come_back(servers[0], members)
        self.wait_until_settled(members)

        def elements(server, words):
            with Resp(server.address, 30) as client:
                found = client.ask(*words)
                return sorted(found) if words[0] in ("SMEMBERS", "HGETALL") else found

        for words in reads.values():
            wait_until(
                lambda words=words: elements(servers[0], words) == elements(servers[1], words),
                f"{words[1]} to be there",
                30,
            )
        copies = sum(one.proxy.metric("quorate_replication_copies_total") for one in members)
        self.assertGreaterEqual(copies, 4)

    def test_a_backend_is_added_under_load_and_ready_once_it_has_its_slots(self):
        members, servers = self.quorum(backends=3)
        record = self.record(members)
        new = self.redis()
        states = set()
        self.ok(members[1].cli("backend", "add", "--yes", new.address, "--no-wait"))

        def ready():
            replication, backends = self.replication(members[0])
            slots = backends[new.address]["slots"] if new.address in backends else {"held": 0}
            state = backends[new.address]["state"] if new.address in backends else None
            states.add(state)
            if state == "up":
                self.assertEqual(slots["held"], slots["wanted"])
                self.assertGreater(slots["held"], 2000)
            return state == "up" and replication["slots"]["in_place"] == 4096

        wait_until(ready, "the new backend to be ready", 60)
        self.assertIn("joining", states)
        self.go_on(record)
        self.judge(record, members)
        self.wait_until_the_same([*servers, new])

    def test_a_backend_is_replaced_under_load(self):
        members, servers = self.quorum(backends=3)
        record = self.record(members)
        new = self.redis()
        done = members[2].cli("backend", "replace", servers[0].address, new.address, "--yes")
        self.ok(done)
        self.assertIn("drain", done.stdout)
        self.assertIn("remove", done.stdout)
        wait_until(lambda: servers[0].address not in self.replication(members[0])[1], "another proxy to know it")
        self.assertEqual(self.replication(members[0])[1][new.address]["slots"]["held"], 4096)
        servers[0].kill()
        self.go_on(record)
        self.judge(record, members)
        self.wait_until_the_same([new, *servers[1:]])

    def test_a_backend_is_removed_and_another_one_weighed(self):
        members, servers = self.quorum(backends=5)
        record = self.record(members)
        self.ok(members[0].cli("backend", "remove", servers[4].address, "--yes"))
        _, backends = self.replication(members[0])
        self.assertNotIn(servers[4].address, backends)
        before = backends[servers[0].address]["slots"]["held"]
        self.ok(members[0].cli("backend", "weight", servers[0].address, "3", "--yes"))
        _, backends = self.replication(members[0])
        self.assertGreater(backends[servers[0].address]["slots"]["held"], before)
        self.judge(record, members)
        self.wait_until_the_same(servers[:4])

    def test_more_replicas_and_fewer_again(self):
        members, servers = self.quorum(backends=5)
        record = self.record(members)
        self.ok(members[0].cli("pool", "replicas", "5", "--yes"))
        self.go_on(record)
        servers[0].freeze()
        servers[1].freeze()
        self.go_on(record)
        servers[0].thaw()
        servers[1].thaw()
        self.ok(members[0].cli("pool", "replicas", "3", "--yes"))
        self.go_on(record)
        self.judge(record, members, 0.95)
        self.wait_until_the_same(servers)

    def test_a_pool_that_lost_its_majority_goes_on_with_what_is_left_when_it_is_told_to(self):
        members, servers = self.quorum()
        with Resp(members[0].proxy.address()) as client:

            def serves():
                return client.ask("SET", "new", "x") == b"OK"

            keys = [f"key {i}" for i in range(100)]
            for key in keys:
                self.assertEqual(client.ask("SET", key, "old"), b"OK")
            self.wait_until_the_same(servers)
            # Two of the three servers restart empty.
            for server in servers[:2]:
                server.kill()
            for server in servers[:2]:
                server.start()
            wait_until(lambda: self.replication(members[0])[0]["slots"]["frozen"] == 4096, "the slots to be frozen", 30)
            self.assertTrue(client.ask("GET", keys[0]).startswith(b"CLUSTERDOWN"))
            # Recovery has to wait until the cluster knows that these servers are empty.
            wait_until(
                lambda: "4096 of 4096 slots: acknowledged writes that no remaining copy"
                in members[1].cli("pool", "recover", "--dry-run").stdout,
                "the plan",
            )
            self.recover(members[1])
            wait_until(serves, "the pool to serve")
            self.assertEqual([client.ask("GET", key) for key in keys], [b"old"] * len(keys))
            self.wait_until_settled(members)
            self.wait_until_the_same(servers)
            # Two servers are gone for good, and the cluster has not seen them empty.
            for server in servers[1:]:
                server.kill()
            self.assertEqual(members[0].cli("pool", "recover", "--yes").returncode, 1)
            self.ok(members[0].cli("pool", "recover", "--yes", "--without", servers[1].address, servers[2].address))
            wait_until(serves, "the pool to serve")
            self.assertEqual([client.ask("GET", key) for key in keys], [b"old"] * len(keys))
            # No server has any data left.
            servers[0].kill()
            for server in servers:
                server.start()
            wait_until(lambda: self.replication(members[0])[0]["slots"]["frozen"] == 4096, "the slots to be frozen", 30)
            wait_until(lambda: members[2].cli("pool", "recover", "--yes").returncode == 0, "somebody to begin with")
            wait_until(serves, "the pool to serve")
            self.assertIsNone(client.ask("GET", keys[0]))
            self.wait_until_settled(members)

    def test_servers_that_all_evicted_keys_are_not_emptied_and_what_none_has_whole_is_lost(self):
        members, servers = self.quorum(proxies="a")
        proxy = members[0].proxy
        # Each letter of a key gives the part that one server evicts: nothing, value, meta or both.
        keys = ["".join(one) for one in itertools.product("-vmb", repeat=3)]
        with Resp(members[0].proxy.address()) as client:
            for key in keys:
                self.assertEqual(client.ask("SET", key, "x"), b"OK")
                self.assertEqual(client.ask("HSET", key + "h", "f", "x"), 1)
            self.wait_until_the_same(servers)
            proxy.freeze()  # no sweep may repair a server before all servers have evicted
            for number, server in enumerate(servers):
                with Resp(server.address) as direct:
                    for key in keys + [key + "h" for key in keys]:
                        if key[number] in "vb":
                            direct.ask("EXPIRE", key, 100_000)
                        if key[number] in "mb":
                            direct.ask("EXPIRE", META + key.encode(), 100_000)
                    direct.ask("CONFIG", "SET", "maxmemory-policy", "volatile-random", "maxmemory", 1)
                    wait_until(
                        lambda direct=direct: b",expires=0," in direct.ask("INFO", "keyspace"), "these to be evicted"
                    )
                    direct.ask("CONFIG", "SET", "maxmemory-policy", "noeviction", "maxmemory", 0)
                    # A new connection detects the eviction.
                    direct.ask("CLIENT", "KILL", "TYPE", "normal")
            proxy.thaw()
            wait_until(
                lambda: all(one["state"] == "joining" for one in self.replication(members[0])[1].values()),
                "none to count any more",
                30,
            )
            for server in servers:
                with Resp(server.address) as direct:
                    direct.ask("CONFIG", "RESETSTAT")
            wait_until(
                lambda: all(
                    "only copy" in self.replication(members[0])[1][one.address].get("refusal", "") for one in servers
                ),
                "them to be spared",
                30,
            )
            self.recover(members[0])
            wait_until(lambda: client.ask("SET", "new", "x") == b"OK", "the pool to serve")
            self.wait_until_settled(members)
            for key in keys:
                left = b"x" if "-" in key else None
                self.assertEqual((client.ask("GET", key), client.ask("HGET", key + "h", "f")), (left, left), key)
                self.assertEqual(client.ask("APPEND", key, "y"), 2 if left else 1, key)
        # A remaining meta shows that these keys existed.
        lost = [key for key in keys if "-" not in key and "v" in key]
        for key in lost:
            wait_until(lambda key=key: f'newest value" pool=p key={key}\n' in proxy.log(), f"{key} to be named")
        self.assertEqual(proxy.metric("quorate_replication_lost_keys_total"), 2 * len(lost))

    def test_when_all_lost_their_power_what_they_had_stored_counts_if_one_says_so(self):
        members, servers = self.quorum(
            options=("--appendonly", "yes", "--appendfsync", "no", "--appenddirname", "aof{}")
        )
        with Resp(members[0].proxy.address()) as client:
            keys = [f"key {i}" for i in range(200)]
            for i, key in enumerate(keys):
                self.assertEqual(client.ask("SET", key, i), b"OK")
            client.ask("DEL", keys[0])
            client.ask("HSET", "h", "f", "v")
            for server in servers:
                server.kill()
            for server in servers:
                server.start()

            def why(member, server):
                return self.replication(member)[1][server.address].get("refusal", "")

            for member in members:
                wait_until(
                    lambda member=member: all("only copy" in why(member, one) for one in servers),
                    "them to be spared",
                    30,
                )
            self.assertTrue(client.ask("GET", keys[1]).startswith(b"CLUSTERDOWN"))
            self.assertIn(
                "4096 of 4096 slots have a majority again", self.ok(members[1].cli("pool", "recover", "--dry-run"))
            )
            self.recover(members[1])
            wait_until(lambda: client.ask("SET", "new", "x") == b"OK", "the pool to serve")
            self.assertEqual([client.ask("GET", key) for key in keys], [None, *[b"%d" % i for i in range(1, 200)]])
            self.assertEqual(client.ask("HGET", "h", "f"), b"v")
            self.wait_until_settled(members)
            self.wait_until_the_same(servers)
            # A single restarted server is emptied, because the other servers have all data.
            servers[0].kill()
            self.come_back(servers[0], members)
            self.wait_until_settled(members)
            self.wait_until_the_same(servers)

    def test_who_leads_and_owns_dies_while_slots_move(self):
        members, servers = self.quorum(backends=4)
        record = self.record(members)
        new = self.redis()
        self.ok(members[0].cli("backend", "add", "--yes", new.address, "--no-wait"))
        leader = self.leader(members)
        wait_until(lambda: self.replication(leader)[0]["slots"]["moving"] > 0, "slots to move")
        leader.kill()
        self.go_on(record, 0.5)
        leader.start()
        record.addresses[members.index(leader)] = leader.proxy.address()
        self.wait_until_settled(members)
        self.go_on(record)
        self.judge(record, members, 0.95)
        self.wait_until_the_same([*servers, new])


class Links3(MovesTest):
    @slow
    def test_proxies_are_cut_off_from_each_other_while_slots_move(self):
        links = Links()
        self.addCleanup(links.close)
        servers = [self.redis() for _ in range(4)]
        members = self.found(
            "abc", {"backends": [one.address for one in servers], "consistency": "quorum", "replicas": 3}, links
        )
        wait_until(lambda: all(self.serves(one) for one in members), "the pool to serve", 30)
        record = self.record(members)
        new = self.redis()
        self.ok(members[0].cli("backend", "add", "--yes", new.address, "--no-wait"))
        for number in range(effort(3)):
            links.isolate("abc"[number % 3], [one for one in "abc" if one != "abc"[number % 3]])
            self.go_on(record, 1.5)
            links.heal()
            self.go_on(record, 0.5)
        self.wait_until_settled(members)
        self.go_on(record)
        # A proxy that is cut off cannot forward commands, and replies with errors.
        self.judge(record, members, 0.5)
        self.wait_until_the_same([*servers, new])


@slow
class Ends(MovesTest):
    def test_sigterm_hands_slots_over(self):
        members, _ = self.quorum()
        rest = members[1:]
        record = self.record(rest)
        for _ in range(effort(2)):
            self.assertEqual(members[0].proxy.end(), 0)
            self.go_on(record)
            members[0].start()
            wait_until(lambda: self.serves(members[0]), "it to serve again", 30)
            wait_until(lambda: self.replication(members[0])[0]["owned_slots"] > 500, "it to own slots again", 30)
        self.judge(record, members, 0.95)
        self.assertLess(record.count("unknown"), 5)  # nearly always none

    def test_metrics_tell_of_slots_and_pass_promtool(self):
        members, _ = self.quorum()
        owned = sum(one.proxy.metric("quorate_replication_owned_slots") for one in members)
        self.assertEqual(owned, 4096)
        for member in members:
            self.assertEqual(member.proxy.metric("quorate_replication_slots", state="in_place"), 4096)
            self.assertEqual(member.proxy.metric("quorate_backend_slots", kind="held"), 3 * 4096)
            self.assertEqual(member.proxy.metric("quorate_replication_unserved_slots"), 0)
            self.assertGreater(member.proxy.metric("quorate_replication_writes_total"), 0)
            self.assertIn("[+]pool p: 4096 of 4096 slots in place", member.get("/readyz?verbose")[1])
            text = member.get("/metrics")[1]
            done = harness.run("promtool", "check", "metrics", stdin=text)
            self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        lines = members[0].cli("status").stdout.splitlines()
        self.assertIn("p 3 4096 0 0 0 0", " ".join(" ".join(lines).split()))


class Observers(MovesTest):
    @slow
    def test_an_observer_reads_and_forwards_and_finds_another_owner(self):
        members, servers = self.quorum()
        pool = {"backends": [one.address for one in servers], "consistency": "quorum", "replicas": 3}
        observer = self.join("o", members, pool, role="observer")
        wait_until(lambda: self.serves(observer), "the observer to serve", 30)
        self.assertEqual(self.replication(observer)[0]["owned_slots"], 0)
        record = self.record([observer, members[1]])
        members[0].kill()
        self.go_on(record)
        servers[2].kill()
        self.go_on(record)
        self.judge(record, members, 0.95)
        figures = self.replication(observer)[0]["counts"]
        self.assertGreater(figures["direct_reads"], 0)
        self.assertGreater(figures["forwards"], 0)


class Workers(MovesTest):
    @slow
    def test_two_workers_in_each_proxy(self):
        self.workers = 2
        members, servers = self.quorum()
        for member in members:
            wait_until(lambda one=member: self.replication(one)[0]["owned_slots"] > 500, "its slots")
        record = self.record(members)
        servers[0].kill()
        self.go_on(record)
        self.come_back(servers[0], members)
        self.wait_until_settled(members)
        members[0].kill()
        self.go_on(record)
        members[0].start()
        record.addresses[0] = members[0].proxy.address()
        self.go_on(record)
        self.judge(record, members, 0.95)
        self.wait_until_the_same(servers)

    def test_each_of_five_workers_serves_all_keys_though_two_own_the_slots(self):
        self.workers = 5
        members, _ = self.quorum(proxies="ab")
        for number in range(20):
            with Resp(members[number % 2].proxy.address()) as client:
                for i in range(8):
                    wait_until(lambda: client.ask("SET", f"key {i}", number) == b"OK", f"key {i} to be served")
                    self.assertEqual(client.ask("GET", f"key {i}"), b"%d" % number)
        wait_until(lambda: sum(self.replication(one)[0]["sweep"]["in_sync"] for one in members) == 4096, "the sweeps")

    def test_one_proxy_that_is_left_serves_all_keys_through_each_of_its_workers(self):
        self.workers = 2
        members, _ = self.quorum()
        wait_until(lambda: self.replication(members[2])[0]["owned_slots"] > 500, "its slots")
        clients = [Resp(members[2].proxy.address()) for _ in range(8)]
        for client in clients:
            self.addCleanup(client.close)
        for member in members[:2]:  # the cluster loses its quorum too
            member.kill()
        for client in clients:
            for i in range(20):
                wait_until(
                    lambda client=client, i=i: client.ask("SET", f"key {i}", "x") == b"OK", f"key {i} to be served"
                )


if __name__ == "__main__":
    harness.main()
