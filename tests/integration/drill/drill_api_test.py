"""Drills in a cluster: one drill at a time, a drill always ends, and the proxies inject faults
between themselves. The requests go to POST /api/v1/drill."""

import itertools
import json
import select
import struct
import time
from concurrent.futures import ThreadPoolExecutor

import harness
from drill import drills
from drill.drills import Drill, faults, post_drill, running
from harness import HOST, TIME_FACTOR, Test, free_port, slow, wait_until
from harness.cluster import SECRET, ClusterTest
from harness.peer import DRILL_MESSAGE, Peer, counted
from harness.resp import Resp

LONG = 600  # seconds; no test waits for the end of such a fault


def timeline(proxy):
    return json.loads(proxy.get("/api/v1/timeline")[1])["events"]


class AProxyThatIsAlone(Test):
    def setUp(self):
        super().setUp()
        self.server = self.redis()
        self.proxy = self.quorate({"p": {"protocol": "redis", "backends": [self.server.address]}})

    def test_a_drill_shows_in_status_metrics_log_and_timeline(self):
        proxy = self.proxy
        self.assertIsNone(running(proxy))
        self.assertEqual(proxy.metric("quorate_drill_active"), 0)
        with Drill(proxy, "game day", "ann@laptop") as drill:
            self.assertRegex(drill.secret, "^[0-9a-f]{32}$")
            drill.fault("slow", LONG, backends=[self.server.address], delay_ms=1)
            shown = running(proxy)
            self.assertEqual(
                (shown["number"], shown["title"], shown["by"], shown["began_ms"]),
                (1, "game day", "ann@laptop", drill.began_ms),
            )
            self.assertEqual(faults(proxy), [f"backend {self.server.address} slow by 1ms"])
            self.assertEqual(proxy.metric("quorate_drill_active"), 1)
            self.assertEqual(proxy.metric("quorate_drill_faults"), 1)
            for page in ("/api/v1/status", "/metrics"):
                self.assertNotIn(drill.secret, proxy.get(page)[1])
            drill.lift()
            self.assertEqual(running(proxy)["faults"], [])
            drills.stop(proxy, "bob@call")
            self.assertEqual(
                post_drill(proxy, "alive", number=1)[1],
                {"ok": True, "running": False, "why": "drill 1 has ended: stopped by bob@call"},
            )
        self.assertEqual(proxy.metric("quorate_drill_active"), 0)
        wait_until(lambda: proxy.events("drill ended"), "the end in the log")
        self.assertIn("ann@laptop", proxy.events("drill began")[0])
        self.assertIn("stopped by bob@call", proxy.events("drill ended")[0])
        self.assertNotIn(drill.secret, proxy.log())
        kinds = [one["kind"] for one in timeline(proxy) if one["kind"][:5] in ("drill", "fault")]
        self.assertEqual(kinds, ["drill_began", "fault_began", "fault_ended", "drill_ended"])

    def test_faults_and_drills_expire_and_the_numbers_count(self):
        with Drill(self.proxy) as drill:
            # More faults than the map holds at a time.
            for delay in range(1, 41):
                reply = drill.fault("slow", 0.02, backends=[self.server.address], delay_ms=delay)
                self.assertEqual(reply["ends_ms"] - reply["began_ms"], 20)
                wait_until(lambda: not faults(self.proxy), "the fault's end")
        with Drill(self.proxy, seconds=0.3) as drill:
            self.assertEqual(drill.number, 2)
            wait_until(lambda: running(self.proxy) is None, "the drill's end")
            self.assertIn("its time is over", post_drill(self.proxy, "alive", number=2)[1]["why"])
        with Drill(self.proxy) as drill:
            self.assertEqual(drill.number, 3)

    def test_a_repeated_request_has_its_effect_once(self):
        begin = {"title": "t", "by": "b", "length_ms": 60000, "id": "first"}
        began = post_drill(self.proxy, "begin", **begin)
        self.assertEqual(post_drill(self.proxy, "begin", **begin), began)
        status, reply = post_drill(self.proxy, "begin", **{**begin, "id": "second"})
        self.assertEqual(status, 409)
        self.assertIn("drill 1 is running (t, by b)", reply["text"])
        fault = {"kind": "dead", "length_ms": 50000, "backends": [self.server.address]}
        first = post_drill(self.proxy, "fault", number=1, fault=fault)
        self.assertEqual(post_drill(self.proxy, "fault", number=1, fault=fault), first)
        self.assertEqual(len(faults(self.proxy)), 1)
        for _ in range(2):
            self.assertEqual(post_drill(self.proxy, "end", number=1)[0], 200)
        self.assertEqual(post_drill(self.proxy, "fault", number=1, fault=fault)[0], 409)
        self.assertEqual(drills.stop(self.proxy)["text"], "no drill runs")
        with Drill(self.proxy):
            post_drill(self.proxy, "end", number=1)
            self.assertEqual(running(self.proxy)["number"], 2)

    def test_hostile_bodies_and_unknown_targets_are_refused(self):
        begin = '{"do":"begin","by":"b","title":%s,"length_ms":%s}'
        for body in [
            "",
            "[]",
            "{}",
            "[" * 20000,
            '{"do":7}',
            '{"do":"alive","number":-1}',
            begin % ('"\\u001b[2J"', 1),
            begin % ('"t"', 0),
            begin % ('"t"', "1e99"),
            begin % (f'"{"t" * 600}"', 1),
            '{"do":"fault","number":1,"fault":[]}',
        ]:
            with self.subTest(body[:60]):
                self.assertEqual(drills.post(self.proxy, body.encode())[0], 400)
        self.assertEqual(drills.post(self.proxy, b'{"do":"stop","by":"\xff"}')[0], 400)
        with Drill(self.proxy):
            for target, text in [
                ({"backends": ["10.9.9.9:1"]}, 'there is no backend "10.9.9.9:1"'),
                ({"zone": "moon"}, 'there is no zone "moon"'),
                ({"proxies": ["z"]}, 'there is no proxy "z"'),
                ({"side_a": ["-"], "side_b": ["-"]}, "on both sides"),
            ]:
                status, reply = post_drill(
                    self.proxy, "fault", number=1, fault={"kind": "dead", "length_ms": 1000, **target}
                )
                self.assertEqual(status, 409)
                self.assertIn(text, reply["text"])
            self.assertEqual(faults(self.proxy), [])


class Drilled(ClusterTest):
    """Has three members, each in a zone with one server of the pool "p"."""

    zones = "abc"  # of the servers
    settings = {"busy_timeout": "10m"}
    probe_failures = 0  # no server is ejected, so none has to wait for its return

    def setUp(self):
        super().setUp()
        self.servers = [self.redis() for _ in self.zones]
        self.pool = {
            "backends": [
                {"address": server.address, "zone": f"zone-{name}"} for name, server in zip(self.zones, self.servers)
            ],
            **self.settings,
        }
        peers = {name: f"{HOST}:{free_port()}" for name in "abc"}
        self.members = [
            self.member(
                name,
                self.pool,
                listen=peer,
                zone=f"zone-{name}",
                observer_secret="the secret of observers",
                probe_failures=self.probe_failures,
                bootstrap=[f"{one}={at}" for one, at in peers.items()],
            ).start()
            for name, peer in peers.items()
        ]
        for member in self.members:
            member.proxy.wait_until_ready()

    def observer(self, name, **cluster):
        one = self.join(name, self.members, self.pool, role="observer", session_expiry="60s", **cluster)
        wait_until(lambda: all(name in self.zones_at(member) for member in self.members), "the observer's session")
        return one

    def zones_at(self, member):
        return {one["name"]: one["zone"] for one in member.member_status()["proxies"]}

    def drill(self, api_proxy, **options):
        drill = Drill(api_proxy, **options)
        self.addCleanup(drill.abandon)
        return drill

    def others(self, one):
        return [member for member in self.members if member is not one]

    def wait_for_faults(self, proxies, count):
        wait_until(lambda: all(len(faults(one)) == count for one in proxies), f"{count} faults at each proxy")

    def wait_until_leaderless(self, *proxies):
        wait_until(lambda: not any(one.member_status()["has_leader"] for one in proxies), "the loss of the leader")

    def wait_until_it_writes(self, member):
        def writes():
            try:
                with Resp(member.proxy.address()) as client:
                    return all(client.ask("SET", f"key:{n}", "v") == b"OK" for n in range(12))
            except (OSError, EOFError):
                return False

        wait_until(writes, f"{member.name} to accept writes", 40)

    def wait_until_healthy(self, *observers):
        proxies = [one for one in self.members if one.runs()] + list(observers)
        self.wait_for_faults(proxies, 0)
        wait_until(lambda: all(one.member_status()["has_leader"] for one in proxies), "all to have a leader")
        self.leader(self.members)
        for one in proxies:
            self.wait_until_it_writes(one)


class OneDrillAtATime(Drilled):
    def test_of_drills_that_begin_at_once_at_three_proxies_one_runs(self):
        with Drill(self.members[0]):  # waits for the cluster version
            pass
        for number in (2, 3, 4):

            def begin(member):
                fields = {"title": "race", "by": member.name, "length_ms": 60000, "id": member.name}

                def decided():
                    answer = post_drill(member, "begin", **fields)
                    return answer if answer[0] in (200, 409) else None

                return wait_until(decided, "a decision", 40)

            wait_until(lambda: not any(map(running, self.members)), "the last drill's end")
            with ThreadPoolExecutor(3) as threads:
                answers = list(threads.map(begin, self.members))
            self.assertEqual(sorted(status for status, _ in answers), [200, 409, 409], answers)
            self.assertEqual([reply["number"] for _, reply in answers if reply["ok"]], [number])
            wait_until(lambda: all(map(running, self.members)), "all to know the drill")
            self.assertEqual(drills.stop(self.members[number % 3])["number"], number)

    def test_zones_show_and_a_restricted_observer_can_neither_begin_nor_stop(self):
        guest = self.observer("guest", zone="zone-g", secret=None, observer_secret="the secret of observers")
        zones = {"a": "zone-a", "b": "zone-b", "c": "zone-c", "guest": "zone-g"}
        for one in self.members + [guest]:
            wait_until(lambda: self.zones_at(one) == zones, "the zones in the status")
        wait_until(
            lambda: {name: row["zone"] for name, row in guest.members().items()} == zones,
            "the zones in the member list",
        )
        wait_until(lambda: "zone-g" in guest.cli("member", "list").stdout, "the zone in the table")
        self.assertEqual(post_drill(guest, "begin", title="t", by="b", length_ms=1000)[0], 403)
        drill = self.drill(self.members[0])
        drill.fault("dead", LONG, proxies=["guest"])
        self.wait_until_leaderless(guest)
        for do in ("stop", "end", "lift"):
            self.assertEqual(post_drill(guest, do, number=drill.number, by="guest")[0], 403)
        self.wait_for_faults(self.members + [guest], 1)
        drills.stop(self.members[1])
        self.wait_until_healthy(guest)

    def test_a_message_that_ends_a_drill_counts_only_with_the_secret_of_the_members(self):
        a = self.members[0]
        drill = self.drill(a)
        wait_until(lambda: running(a), "the drill")
        gossip = struct.pack("<IQQ", 1, drill.number, 0) + counted(b"by a note") + bytes(5)
        note = b"".join(map(counted, [b"", b"bulletin", gossip, b"b"])) + b"\1\1"
        for secret, is_heard in [("the secret of observers", False), (SECRET, True)]:
            with Peer(a.peer, secret, restricted=not is_heard, drill_link=True) as peer:
                peer.send(DRILL_MESSAGE, note)
                peer.send(DRILL_MESSAGE, note[:-1])
                peer.wait_for_end()
            self.assertEqual(running(a) is None, is_heard)

    def test_no_report_goes_to_a_link_with_the_secret_of_observers(self):
        a = self.members[0]
        self.drill(a)
        wait_until(lambda: running(a), "the drill")
        to = counted(b"hostile")  # the name of both peers
        with Peer(a.peer, "the secret of observers", restricted=True, drill_link=True) as guest, Peer(
            a.peer, SECRET, drill_link=True
        ) as sender:
            for topic in (b"report", b"testimony", b"other"):
                sender.send(DRILL_MESSAGE, to + b"".join(map(counted, [topic, b"body", b"b"])) + b"\1\1")
            notes = (guest.receive(DRILL_MESSAGE, to) for _ in itertools.count())
            first = next(note for note in notes if counted(b"body") in note)
            self.assertTrue(first.startswith(to + counted(b"other")), first)


class OldClusterVersion(ClusterTest):
    @slow
    def test_a_cluster_with_an_old_version_refuses_drills_and_learns_zones_later(self):
        pool = {"backends": [self.redis().address]}
        member, _, late = self.found_at_version_1(pool, zone="here")
        status, reply = post_drill(member, "begin", title="t", by="b", length_ms=1000)
        self.assertEqual(status, 409)
        self.assertIn("drills need cluster version 3", reply["text"])
        self.assertEqual(member.members()["a"]["zone"], "")
        late.start()
        wait_until(lambda: member.members().get("a", {}).get("zone") == "here", "the zone", 40)
        with Drill(member) as drill:
            self.assertEqual(drill.number, 1)


@slow
class FaultsBetweenProxies(Drilled):
    settings = {"consistency": "quorum"}  # the proxies forward commands to each other
    probe_failures = None

    def test_a_leader_that_drills_itself_answers_and_is_replaced(self):
        for kind in ("dead", "frozen"):
            leader = self.leader(self.members)
            with Drill(leader) as drill:
                drill.fault(kind, LONG, proxies=[leader.name])
                self.wait_for_faults(self.members, 1)
                self.wait_until_leaderless(leader)
                self.leader(self.others(leader))
                self.wait_until_it_writes(self.others(leader)[0])
                self.assertTrue(post_drill(leader, "alive", number=drill.number)[1]["running"])
                drill.lift()
                self.wait_until_healthy()

    def test_a_proxy_that_is_cut_off_hears_of_later_faults_and_stops_the_drill(self):
        a, b, c = self.members
        drill = self.drill(a)
        drill.fault("dead", LONG, side_a=["a", "b"], side_b=["c"])
        self.wait_until_leaderless(c)
        self.wait_until_it_writes(a)
        with Resp(c.proxy.address()) as client:
            self.assertEqual(client.ask("PING"), b"PONG")
        drill.fault("slow", LONG, backends=[self.servers[0].address], delay_ms=1)
        self.wait_for_faults(self.members, 2)
        wait_until(lambda: c.member_status()["applied"] < a.member_status()["applied"], "the map of c to be old")
        drills.stop(c, "cleo")
        for member in self.members:
            wait_until(lambda: "stopped by cleo" in "".join(member.proxy.events("drill ended")), "the end in each log")
        self.wait_until_healthy()

    def test_a_zone_takes_its_members_and_observers_and_servers(self):
        inside, outside = self.observer("in", zone="zone-c"), self.observer("out", zone="zone-a")
        a, _, c = self.members
        wait_until(lambda: self.zones_at(outside).get("c") == "zone-c", "the zones")
        drill = self.drill(outside)
        drill.fault("dead", LONG, zone="zone-c")
        self.wait_until_leaderless(c, inside)
        wait_until(
            lambda: [one["address"] for one in a.proxy.status()["pools"][0]["backends"] if not one["connected"]]
            == [self.servers[2].address],
            "the zone's server to fail",
        )
        self.wait_until_it_writes(outside)
        with self.assertRaises((OSError, EOFError)), Resp(inside.proxy.address()) as client:
            client.ask("PING")
        drill.lift()
        self.wait_until_healthy(inside, outside)
        self.assertEqual(running(inside)["number"], drill.number)


@slow
class ADrillAlwaysEnds(Drilled):
    zones = "abcd"

    def serves(self, member, key, seconds):
        try:
            with Resp(member.proxy.address()) as client:
                client.send("GET", key)
                return bool(select.select([client.socket], [], [], seconds)[0]) and client.read() is None
        except (OSError, EOFError):
            return False

    def test_each_kind_of_fault_ends_in_time_although_the_leader_is_killed(self):
        watcher = self.observer("watcher")
        watcher.proxy.wait_until_ready()
        drill = self.drill(watcher)
        keys = [one for one, in self.keys_by_owner(watcher.proxy, self.servers, 1)]
        seconds = 3 * TIME_FACTOR

        def backends(leader, left):
            kinds = [("dead", {}), ("frozen", {}), ("slow", {"delay_ms": 1000 * LONG}), ("flaky", {"failing": 1})]
            return (
                [(kind, {"backends": [server.address], **more}) for (kind, more), server in zip(kinds, self.servers)],
                list(zip(itertools.cycle(left + [watcher]), keys)),
            )

        # No majority is left during the other faults, so no new leader can end them.
        def cut(leader, left):
            return [("dead", {"side_a": [left[0].name], "side_b": [left[1].name]})], []

        def proxies(leader, left):
            return [("dead", {"proxies": [leader.name, left[0].name]})], [(left[0], keys[3])]

        def zone(leader, left):
            return (
                [("frozen", {"zone": f"zone-{left[0].name}"})],
                [(left[0], keys[3]), (left[1], keys[self.members.index(left[0])])],
            )

        for scene in (backends, cut, proxies, zone):
            with self.subTest(scene.__name__):
                leader = self.leader(self.members)
                planned, victims = scene(leader, self.others(leader))
                left = self.others(leader) + [watcher]
                ends = [drill.fault(kind, seconds, **target)["ends_ms"] for kind, target in planned]

                def times(proxy, what):
                    # The faults of the scene before may have ended just when these began.
                    since = ends[0] - seconds * (1500 if what == "fault_began" else 500)
                    found = [
                        one["time_ms"] for one in timeline(proxy) if one["kind"] == what and one["time_ms"] > since
                    ]
                    return sorted(found) if len(found) == len(ends) else None

                wait_until(lambda: all(times(one, "fault_began") for one in left), "the faults")
                leader.kill()
                for one, key in victims:
                    one.proxy.metrics()  # each worker answers this after it has heard of the faults
                    self.assertFalse(self.serves(one, key, 0.1) and len(faults(one)) == len(ends))
                for one in left:
                    ended = wait_until(lambda: times(one, "fault_ended"), "the end of the faults")
                    for at, due in zip(ended, ends):
                        self.assertTrue(-500 < at - due < 1000 * TIME_FACTOR, (one.name, at - due))
                for one, key in victims:
                    wait_until(lambda: self.serves(one, key, TIME_FACTOR), "the service after the fault")
                self.leader(self.members)
                leader.start()
                wait_until(lambda: running(leader), "the restarted member to know the drill")
        self.wait_until_healthy(watcher)

    def test_an_observer_stops_a_drill_that_has_taken_the_majority_away(self):
        one, two = self.observer("one"), self.observer("two")
        everyone = self.members + [one, two]
        drill = self.drill(self.members[0])
        drill.fault("frozen", LONG, proxies=["a", "b", "one", "two"])
        self.wait_for_faults(everyone, 1)
        self.wait_until_leaderless(*everyone)
        self.assertEqual(drills.stop(one)["number"], drill.number)
        wait_until(lambda: not any(map(running, everyone)), "the end everywhere")
        self.assertEqual(self.drill(two).number, drill.number + 1)
        self.wait_until_healthy(one, two)

    def test_a_stop_needs_no_majority_even_if_the_members_are_really_dead(self):
        a, b, c = self.members
        drill = self.drill(a)
        drill.fault("dead", LONG, backends=[self.servers[0].address])
        self.wait_for_faults(self.members, 1)
        b.kill()
        c.kill()
        self.assertFalse(drills.stop(a)["agreed"])
        self.assertIsNone(running(a))
        b.start()
        self.assertEqual(self.drill(a).number, drill.number + 1)
        self.wait_until_healthy()

    def test_a_fault_stays_over_although_no_disk_has_its_end(self):
        a, b, c = self.members
        drill = self.drill(a)
        drill.fault("dead", LONG, backends=[self.servers[0].address])
        self.wait_for_faults(self.members, 1)
        b.kill()
        c.kill()
        drill.abandon()
        self.wait_until_leaderless(a)
        drills.stop(a)
        a.kill()
        for member in (a, b):
            member.start()
        wait_until(lambda: running(a) and running(b), "the drill from the disks")
        self.wait_until_healthy()
        self.assertEqual(a.proxy.events("drill fault began") + b.proxy.events("drill fault began"), [])

    def test_a_restart_neither_escapes_a_fault_nor_brings_a_fault_back(self):
        a, _, c = self.members
        watcher = self.observer("watcher", data_dir=self.path("data-watcher"))
        drill = self.drill(a)
        drill.fault("dead", LONG, proxies=["c", "watcher"])
        for one in (c, watcher):
            self.wait_for_faults([one], 1)
            one.kill()
            one.start()
            self.wait_for_faults([one], 1)
            self.wait_until_leaderless(one)
            wait_until(lambda: not self.serves(one, "k", TIME_FACTOR), "the fault for clients")
            one.kill()
        wait_until(lambda: drill.end()[1].get("agreed"), "the agreement on the end")
        for one in (c, watcher):
            one.start()
        self.wait_until_healthy(watcher)
        for one in (c, watcher):
            self.assertIsNone(running(one))
            self.assertEqual(one.proxy.events("drill fault began") + one.proxy.events("drill began"), [])

    def test_a_drill_ends_ten_seconds_after_its_api_proxy_has_died_even_without_a_majority(self):
        api_proxy = self.observer("api")
        drill = self.drill(api_proxy)
        drill.fault("frozen", LONG, proxies=["a", "b"])
        self.wait_for_faults(self.members, 1)
        self.wait_until_leaderless(*self.members)
        drill.abandon()
        last_sign = time.monotonic()
        post_drill(api_proxy, "alive", number=drill.number)
        api_proxy.kill()
        wait_until(lambda: not any(map(running, self.members)), "the drill's end", 40)
        self.assertGreater(time.monotonic() - last_sign, 9.5)
        self.assertIn("no heartbeat", post_drill(self.members[0], "alive", number=drill.number)[1]["why"])
        self.assertEqual(self.drill(self.members[2]).number, drill.number + 1)
        self.wait_until_healthy()


if __name__ == "__main__":
    harness.main()
