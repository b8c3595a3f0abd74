"""A migration survives kill -9 and SIGSTOP of its runner, of another proxy, of a source and of a target,
in each state, while checked clients use all proxies. CI runs a part of the cases; with
QUORATE_ALL_FAULTS=1, `make soak` runs all of them."""

import itertools
import os
import time

import harness
from harness import slow, wait_until
from harness.links import Links
from harness.resp import Error, Resp
from harness.shard_faults import busy, loading
from migration.migrations import CheckedLoad, MigrationTest, keys_on

STATES = ("copying", "paused", "cleaning")
VICTIMS = ("runner", "proxy", "source", "target")
KEYS = 1500


class Faults(MigrationTest):
    def strike(self, members, source, target, state, victim, kills):
        """Begins a migration, and kills or freezes the victim in this state. Returns the victim."""
        a = members[0]
        with self.late_proxy(source) as wait_for_pause:
            self.begin(a, "add", *(server.address for server in target))
            name = self.wait_for_state(a, "copying")["runner"]
            chosen = {
                "runner": next(one for one in members if one.name == name),
                "proxy": next(one for one in members if one.name != name),
                "source": source,
                "target": target[0],
            }[victim]
            if state == "copying":
                wait_until(lambda: keys_on(target[0]), "the first copies")
            elif state == "paused":
                wait_for_pause()
            else:
                self.wait_for_state(a, "cleaning")
            chosen.kill() if kills else getattr(chosen, "proxy", chosen).freeze()
        return chosen

    def survives(self, consistency, state, victim, kills):
        first, second = self.nodes(2, consistency)
        members = self.found_with_nodes([first], consistency, "abc", **self.SLOW)
        self.fill(members[0], KEYS)
        with CheckedLoad([one.proxy.address() for one in members]) as load:
            chosen = self.strike(members, first[0], second, state, victim, kills)
            running = next(one for one in members if one is not chosen)
            if chosen in members:  # the others finish without it
                self.assertTrue(self.wait_for_end(running)["state"] == "done")
            else:
                time.sleep(1)  # longer than the longest pause
            chosen.start() if kills else getattr(chosen, "proxy", chosen).thaw()
            self.assertTrue(self.wait_for_end(running, 90)["state"] == "done")
            for member in members:
                wait_until(lambda: not self.missing(member, KEYS), f"every key at {member.name}")
        self.assertEqual(load.wrong_at_end(running.proxy.address()), [])
        self.assert_no_copies(
            running,
            [servers[0] if consistency == "none" else self.primary_of(running, servers) for servers in (first, second)],
        )

    @slow
    def test_a_frozen_proxy_with_the_old_ring_cannot_use_the_sources(self):
        first, second = self.nodes(2)
        (a,) = self.found_with_nodes([first])
        late = self.join(
            "late", [a], a.pools["p"] | {"listen": f"{harness.HOST}:{harness.free_port()}"}, role="observer"
        )
        late.proxy.wait_until_ready()
        self.fill(late)
        with Resp(late.proxy.address()) as client:
            client.ask("PING")
            late.proxy.freeze()
            self.ok(a.cli("backend", "add", second[0].address, "--yes"))
            a.proxy.freeze()  # so the late proxy gets no further map
            moved = sorted(keys_on(second[0]))[:20]
            for key in moved:
                client.send("APPEND", key, "!")
            late.proxy.thaw()
            time.sleep(0.3)
            a.proxy.thaw()
            replies = [client.read() for _ in moved]
        self.assertFalse(keys_on(first[0]) & set(moved))
        self.assertEqual(
            [
                reply
                for key, reply in zip(moved, replies)
                if not isinstance(reply, Error) and reply != len(key) - len("key:") + 1
            ],
            [],
        )

    @slow
    def test_a_late_proxy_gets_a_fifth_of_the_longest_pause(self):
        first, second = self.nodes(2)
        (a,) = self.found_with_nodes([first])
        with self.late_proxy(first[0]):
            self.ok(a.cli("backend", "add", second[0].address, "--max-pause", "2s", "--yes"))
        self.assertGreaterEqual(self.wait_for_end(a)["pause_ms"], 400)
        warning, *_ = wait_until(lambda: a.proxy.events("connections of late proxies ended"), "the warning")
        self.assertRegex(warning, f"{first[0].address}.* connections=[1-9]")

    def meets_fence_behind(self, refusal):
        """A proxy misses a whole migration, and connects to the source within `refusal(source)`."""
        links = Links()
        self.addCleanup(links.close)
        source = self.redis("--enable-debug-command", "yes", "--busy-reply-threshold", "10")
        target = self.redis()
        pool = {"backends": [source.address], "busy_timeout": "2s", "reconnect_backoff_max": "50ms"}
        (a,) = self.found("a", pool, links=links)
        late = self.member("late", pool, role="observer", join=[links.front("a", a.peer)])
        late.start()
        late.proxy.wait_until_ready()
        self.fill(late)
        links.isolate("late", ["a"])
        late.proxy.freeze()
        self.ok(a.cli("backend", "add", target.address, "--yes"))
        key = min(keys_on(target))
        with Resp(late.proxy.address()) as client:
            with refusal(source):
                late.proxy.thaw()
                self.assertIsInstance(client.ask("GET", key), Error)

            def is_fenced():
                reply = client.ask("SET", key, "lost")
                self.assertFalse(key in keys_on(source), f"the source took the write: {reply}")
                return b"this proxy lacks the new map" in reply

            wait_until(is_fenced, "the proxy to read the fence")

    @slow
    def test_a_cut_off_proxy_does_not_miss_the_fence_of_a_busy_source(self):
        self.meets_fence_behind(busy)

    @slow
    def test_a_cut_off_proxy_does_not_miss_the_fence_of_a_loading_source(self):
        self.meets_fence_behind(loading)

    def test_a_client_can_kill_a_script_although_no_new_connection_can_read_the_fence(self):
        server = self.redis("--busy-reply-threshold", "10")
        (a,) = self.found("a", {"backends": [server.address], "reconnect_backoff_max": "50ms"})
        with Resp(a.proxy.address()) as client:
            with busy(server, killer=client):
                client.ask("HELLO", 3)  # RESP3 needs a connection of its own
                self.assertIn(b"unavailable", client.ask("GET", "k"))
            wait_until(lambda: client.ask("SET", "k", "v") == b"OK", "the pool to serve")

    @slow
    def test_the_sources_keep_their_copies_if_a_target_loses_its_data_after_the_cutover(self):
        first, second = self.nodes(2)
        self.TIMES = {**self.TIMES, "probe_interval": "200ms"}
        (a,) = self.found_with_nodes([first])
        self.fill(a)
        self.begin(a, "add", second[0].address)
        self.wait_for_state(a, "cleaning")
        second[0].kill()
        second[0].start()
        wait_until(lambda: "has restarted since the cutover" in self.migration(a).get("problem", ""), "the problem", 40)
        self.assertEqual(len(keys_on(first[0])), 1000)
        self.ok(a.cli("pool", "migration", "--cancel", "--force", "--yes"))
        self.begin(a, "remove", second[0].address, "--keep-orphans")
        self.wait_for_state(a, "cleaning")
        self.assertEqual(self.missing(a), [])

    @slow
    def test_a_server_that_has_lost_its_fence_gets_it_again_unless_its_pool_is_released(self):
        first, second = self.nodes(2)
        (a,) = self.found_with_nodes([first])
        self.ok(a.cli("backend", "add", second[0].address, "--yes"))
        with Resp(first[0].address) as server:
            fence = server.ask("ZRANGE", "~q:fence", 0, -1, "WITHSCORES")
            self.assertEqual(server.ask("DEL", "~q:fence"), 1)
            wait_until(lambda: server.ask("ZRANGE", "~q:fence", 0, -1, "WITHSCORES") == fence, "the fence")
            self.ok(a.cli("pool", "release", "--yes"))
            time.sleep(11)  # the leader looks every 10 s
            self.assertEqual(server.ask("EXISTS", "~q:fence"), 0)


def add_case(consistency, state, victim, kills):
    name = f"test_{consistency}_survives_{'kill' if kills else 'sigstop'}_of_the_{victim}_while_{state}"
    setattr(Faults, name, slow(lambda self: self.survives(consistency, state, victim, kills)))


# Only in an `all` pool does a killed server lose nothing.
CASES = [
    case
    for case in itertools.product(("none", "async", "all"), STATES, VICTIMS, (True, False))
    if case[0] == "all" or case[2] in ("runner", "proxy") or (case[0] == "none" and not case[3])
]
IN_CI = [
    ("none", "paused", "runner", False),
    ("none", "paused", "source", False),
    ("async", "copying", "runner", True),
    ("all", "paused", "source", True),
    ("all", "cleaning", "target", True),
    ("none", "cleaning", "runner", False),
]
for one_case in CASES if os.environ.get("QUORATE_ALL_FAULTS") else IN_CI:
    add_case(*one_case)

if __name__ == "__main__":
    harness.main()
