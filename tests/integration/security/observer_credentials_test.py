"""What the holder of an observer credential cannot do, and the rotation of the cluster's secrets.
SECURITY.md and docs/operating/secrets.md make these promises.
trust_test.py has those of every restricted observer, and the unit tests observer_rights_test.cpp and rotation_test.cpp
those that need no process."""

import os
import struct

from codec.policies import NEW as NEW_KEY, OLD as OLD_KEY, encrypting
from drill.drills import Drill
from harness import QUORATE, main, run, slow, wait_until
from harness.certificates import Authority
from harness.cluster import SECRET
from harness.peer import FOLLOW, FORWARD, FORWARD_REPLY, STATS, Peer, counted
from harness.quorum import MAC_KEY, QuorumTest
from harness.resp import Error, Resp
from security.peer_sessions import OBSERVER_SECRET, forged_forward, open_session, refused

SHOP, BLOG, NEW = "the secret of the shop", "the secret of the blog", "a secret that replaces another"
DAY_MS = 24 * 3600 * 1000


def credentials():
    return {"shop": {"secret": SHOP, "pools": ["p"]}, "blog": {"secret": BLOG, "pools": ["other"]}}


class CredentialTest(QuorumTest):
    def quorum_pool(self):
        return {"backends": [self.redis().address for _ in range(3)], "consistency": "quorum"}

    def voters(self, names="a", pool=None, **cluster):
        self.pool = pool or {"backends": [self.redis().address]}
        return self.found(names, self.pool, credentials=credentials(), **cluster)

    def sidecar(self, name, voters, secret, **cluster):
        one = self.join(name, voters, self.pool, role="observer", secret=None, observer_secret=secret, **cluster)
        wait_until(lambda: name in voters[0].members(), f"the session of {name}")
        return one

    def hostile(self, voter, secret, **options):
        return self.enterContext(Peer(voter.peer, secret, restricted=True, **options))

    def hostile_session(self, voter, secret):
        """Returns a peer whose session "x" asks for a day, names the pool "p", and never acknowledges anything."""
        peer = self.hostile(voter, secret)
        peer.send(FOLLOW, struct.pack("<BH32xq", 1, 2, 60 * 10**9))  # Subscribe
        peer.send(FOLLOW, struct.pack("<BQ", 3, 1) + open_session(7, ttl_ms=DAY_MS))  # Propose
        outcome, index, session = struct.unpack_from("<9xBQI", peer.receive(FOLLOW, b"\4"))
        self.assertEqual(outcome, 1)  # Done
        # A follower passes on the leader's outcome at once. An observer, too, waits for the map with its session.
        wait_until(lambda: voter.member_status()["applied"] >= index, "the voter to apply the session")
        note = struct.pack("<HBIQIII", 3, 48, session, 0, 1, 1, 0)  # NotePolicies
        peer.send(FOLLOW, struct.pack("<BQB", 3, 2, 1) + counted(note))
        self.assertEqual(peer.receive(FOLLOW, b"\4")[9], 1)
        return peer

    def reload(self, member, **cluster):
        member.cluster.update(cluster)
        member.write_config()
        return self.ok(member.proxy.reload())


class Pools(CredentialTest):
    def forward(self, voter, secret):
        peer = self.hostile(voter, secret)
        peer.send(FORWARD, forged_forward(b"INCR", b"k"))
        return peer.receive(FORWARD_REPLY)

    def test_it_cannot_forward_to_another_pool_or_to_one_that_a_reload_has_taken_away(self):
        (voter,) = self.voters(pool=self.quorum_pool())
        shop = self.sidecar("s", [voter], SHOP)
        wait_until(lambda: self.serves(shop), "the pool to serve")
        self.assertIn(b"-NOPERM the credential", self.forward(voter, BLOG))
        self.assertIn("credential blog and forwarded a command of pool p", voter.proxy.log())
        with Resp(shop.proxy.address()) as client:
            self.assertEqual(client.ask("INCR", "k"), 1)
            self.reload(voter, credentials={"shop": {"secret": SHOP, "pools": ["other"]}})
            self.assertIn(b"NOPERM the credential", client.ask("INCR", "k"))
        with Resp(voter.proxy.address()) as client:
            self.assertEqual(client.ask("GET", "k"), b"1")

    def test_it_cannot_use_a_byzantine_pool_without_its_mac_key(self):
        servers = [self.redis().address for _ in range(4)]
        pool = {"backends": servers, "consistency": "byzantine", "mac_key": MAC_KEY}
        (voter,) = self.voters(pool=pool, observer_secret=OBSERVER_SECRET)
        for name, secret in ("s", SHOP), ("o", OBSERVER_SECRET):
            with_key = self.sidecar(name, [voter], secret)
            wait_until(lambda: self.serves(with_key), "the pool to serve")
            self.assertIn(b"-NOPERM this observer does not have the mac_key", self.forward(voter, secret))
        with Resp(voter.proxy.address()) as client:
            self.assertIsNone(client.ask("GET", "k"))

    def test_it_cannot_log_in_as_a_drill(self):
        (voter,) = self.voters()

        def logs_in(secret):
            with Resp(voter.proxy.address()) as client:
                return not isinstance(client.ask("QUORATE", "DRILL", secret), Error)

        with Drill(voter, title="the lease begins here") as drill:
            wait_until(lambda: logs_in(drill.secret), "the drill's login")
            peer = self.hostile(voter, BLOG)
            peer.send(FOLLOW, struct.pack("<BH32xq", 1, 2, 60 * 10**9))  # Subscribe
            seen = b""
            while b"the lease begins here" not in seen:
                seen += peer.receive(FOLLOW)
            self.assertNotIn(drill.secret.encode(), seen)
            self.assertNotIn(struct.pack("<Q", int(drill.secret[:16], 16)), seen)


class Stats(CredentialTest):
    @staticmethod
    def report(pool):
        """Returns a StatsReport with 1,000 commands a second in `pool`."""
        counts = struct.pack("<6QI", 1, 0, 10**8, 0, 0, 0, 0)
        traffic = counted(struct.pack("<IB", 1, 0) + counted(pool) + bytes(16) + counts)
        proxy = counted(b"") + b"\0\0" + counts + b"\0\0" + counted(b"")
        return b"\1" + proxy + traffic + b"\1" + counted(bytes(4))

    def test_it_cannot_claim_or_read_the_stats_of_another_credential(self):
        (voter,) = self.voters()
        shop = self.sidecar("web", [voter], SHOP)
        self.assertRaises(PermissionError, self.hostile, voter, BLOG, name=b"shop/web")

        def claim(secret, name):
            """Returns the proxies and the rate of the pool, once the voter counts the claim."""
            peer = self.hostile(voter, secret, name=b"web" if secret == BLOG else b"liar")
            peer.send(FOLLOW, struct.pack("<BH32xq", 1, 2, 60 * 10**9))

            def counted_claim():
                peer.send(STATS, self.report(b"p"))
                status = voter.proxy.status()
                names = [one["name"] for one in status["fleet"]["proxies"]]
                return {name, "shop/web"} <= set(names) and (names, status["pools"][0]["stats"]["rate"])

            return wait_until(counted_claim, f"the stats of {name}")

        self.assertEqual(claim(BLOG, "blog/web"), (["a", "blog/web", "shop/web"], 0))
        self.assertEqual([one["name"] for one in shop.proxy.status()["fleet"]["proxies"]], ["a", "web"])
        self.assertEqual(claim(SHOP, "shop/liar")[1], 1000)  # the same bytes count with the right credential


class Expulsion(CredentialTest):
    def held_rollout(self, voter):
        """Gives the pool to the credential "blog". Returns its peer, and the rollout that waits for it."""
        self.reload(voter, credentials={**credentials(), "blog": {"secret": BLOG, "pools": ["p"]}})
        peer = self.hostile_session(voter, BLOG)
        self.assertEqual(voter.members()["x"]["address"], "credential:blog")
        words = "pool", "rollout", "--prefix", "z:", "--compress", "read", "--yes", "--admin", voter.admin
        rollout = self.spawn([QUORATE, *words], self.path("rollout.log"), env=self.env)
        wait_until(lambda: "blog/x" in rollout.log(), "the rollout to name the credential")
        return peer, rollout

    def test_it_cannot_hold_up_the_key_rotation_of_another_pool(self):
        (voter,) = self.voters(pool={"backends": [self.redis().address], **encrypting()})
        self.hostile_session(voter, BLOG)
        voter.pools["p"]["encrypt_keys"] = [NEW_KEY, OLD_KEY]
        self.reload(voter)
        self.ok(voter.cli("apply", voter.config, "--yes"))
        self.assertIn("x", voter.members())

    def test_a_rollout_waits_for_a_sidecar_of_its_pool(self):
        (voter,) = self.voters(pool={"backends": [self.redis().address], **encrypting()})
        self.sidecar("s", [voter], SHOP, session_expiry="60s")
        voter.pools["p"]["encrypt_keys"] = [NEW_KEY, OLD_KEY]
        self.reload(voter)

        def plan():
            done = voter.cli("apply", voter.config, "--dry-run")
            return done.stdout + done.stderr

        wait_until(lambda: "shop/s" in plan(), "the plan to name the sidecar that lacks the key")

    def test_a_rollout_goes_on_when_the_credential_loses_the_pool(self):
        (voter,) = self.voters()
        _, rollout = self.held_rollout(voter)
        self.reload(voter, credentials=credentials())
        self.assertEqual(rollout.process.wait(30), 0, rollout.log())

    def test_its_sessions_end_at_each_voter_also_if_the_leader_reloads_last(self):
        voters = self.voters("abc")
        leader = self.leader(voters)
        for voter in sorted(voters, key=lambda one: one is leader):
            peer = self.hostile_session(voter, BLOG)
            self.reload(voter, credentials={"shop": credentials()["shop"]})
            peer.wait_for_end()
            wait_until(lambda: sorted(leader.members()) == ["a", "b", "c"], "the end of its session")

    @slow
    def test_a_session_that_asks_for_a_day_expires_at_a_voter_that_restarts_without_the_credential(self):
        (voter,) = self.voters()
        self.hostile_session(voter, BLOG)
        voter.end()
        voter.cluster["credentials"] = {"shop": credentials()["shop"]}
        voter.write_config()
        voter.start()
        self.assertRaises(PermissionError, self.hostile, voter, BLOG)
        wait_until(lambda: list(voter.members()) == ["a"], "the end of its session", 90)

    def test_a_rollout_names_the_credential_that_holds_it_up_and_goes_on_when_that_is_removed(self):
        (voter,) = self.voters()
        shop = self.sidecar("s", [voter], SHOP)
        session = shop.member_status()["id"]
        peer, rollout = self.held_rollout(voter)

        said = self.reload(voter, credentials={"shop": credentials()["shop"]})
        self.assertIn("observer.blog: - credential", said)
        peer.wait_for_end()
        self.assertEqual(rollout.process.wait(30), 0, rollout.log())
        self.assertEqual(sorted(voter.members()), ["a", "s"])
        self.assertRaises(PermissionError, self.hostile, voter, BLOG)
        self.assertEqual(shop.member_status()["id"], session)

    @slow
    def test_the_cluster_version_names_the_credential_that_holds_it_and_rises_when_that_is_removed(self):
        (voter,) = self.voters(max_cluster_version=3)
        self.sidecar("old", [voter], BLOG, max_cluster_version=3)
        voter.end()
        voter.cluster["max_cluster_version"] = None
        voter.write_config()
        voter.start()
        wait_until(lambda: "blog/old" in voter.cli("member", "list").stderr, "the list to name the credential")
        self.assertFalse(voter.has_newest_version())
        self.reload(voter, credentials={})
        wait_until(voter.has_newest_version, "the version to rise", 30)

    def test_an_expelled_sidecar_says_what_it_needs(self):
        (voter,) = self.voters()
        sidecar = self.sidecar("s", [voter], BLOG)
        self.reload(voter, credentials={"shop": credentials()["shop"]})
        wait_until(lambda: "set observer_secret to" in sidecar.cli("status").stdout, "the advice")

    def test_observer_secret_can_be_removed_too(self):
        (voter,) = self.voters(observer_secret=OBSERVER_SECRET)
        peer = self.hostile_session(voter, OBSERVER_SECRET)
        self.reload(voter, observer_secret=None)
        peer.wait_for_end()
        wait_until(lambda: "x" not in voter.members(), "the end of its session")
        self.assertRaises(PermissionError, self.hostile, voter, OBSERVER_SECRET)

    def test_a_reload_cannot_turn_the_secret_off(self):
        (voter,) = self.found("a", {"backends": [self.redis().address]})
        voter.cluster["secret"] = None
        voter.write_config()
        done = voter.proxy.reload()
        self.assertIn("does not turn one on or off", done.stdout + done.stderr)
        self.assertRaises(PermissionError, Peer, voter.peer, "")


class Rotation(CredentialTest):
    def secret_file(self, name, secret):
        os.rename(self.write("next", secret + "\n"), self.path(name))
        return "${file:%s}" % self.path(name)

    def voter_key(self, voter):
        return self.ok(run(QUORATE, "member", "voter-key", "--config", voter.config)).strip()

    def rotate_under_load(self, **cluster):
        voters = self.voters("abc", self.quorum_pool(), **cluster)
        learning = self.sidecar("l", voters, SHOP, session_expiry="60s", **cluster)
        pinned = self.sidecar("k", voters, SHOP, session_expiry="60s", voter_key=self.voter_key(voters[0]), **cluster)
        everyone = [*voters, learning, pinned]
        wait_until(lambda: all(map(self.serves, everyone)), "the pool to serve", 30)
        record = self.record(everyone, clients=5)

        def step(members, **changes):
            for member in members:
                self.reload(member, **changes)
                self.go_on(record, 0)

        step(voters, second_secret=NEW, credentials={"shop": {"secret": SHOP, "second_secret": BLOG, "pools": ["p"]}})
        step([learning], observer_secret=BLOG)
        step([pinned], observer_secret=BLOG, voter_key=self.voter_key(voters[0]))
        step(voters, secret=NEW, second_secret=None, credentials={"shop": {"secret": BLOG, "pools": ["p"]}})
        step([pinned], voter_key=self.voter_key(voters[0]))
        self.settle(record)
        self.assertEqual(record.count("acknowledged"), record.count())
        refusals = [one.proxy.events("peer refused") for one in everyone]
        self.assertEqual([refused(one, "secret") + refused(one, "frame") for one in everyone], [0] * 5, refusals)

        # New connections work with the new secrets, too.
        for voter in voters:
            voter.end()
        for voter in voters:
            voter.start()
        wait_until(lambda: all(map(self.serves, everyone)), "the pool to serve again", 30)

    @slow
    def test_the_secret_and_a_credential_rotate_under_load_without_an_error(self):
        self.rotate_under_load()

    @slow
    def test_they_rotate_inside_tls_too(self):
        authority = Authority(self.folder)
        self.profiles_of = lambda name: {"peers": authority.issue(name).profile()}
        self.rotate_under_load(tls="peers")

    def test_a_connection_ends_when_its_secret_leaves_the_file_and_not_before(self):
        self.pool = {"backends": [self.redis().address]}
        shop = {"secret": self.secret_file("shop", SHOP), "second_secret": self.secret_file("shop2", ""), "pools": []}
        first, second = self.secret_file("secret", SECRET), self.secret_file("secret2", "")
        (voter,) = self.found("a", self.pool, secret=first, second_secret=second, credentials={"shop": shop})

        def is_accepted(secret, restricted):
            try:
                with Peer(voter.peer, secret, restricted=restricted):
                    return True
            except PermissionError:
                return False

        for name, old, new, restricted in ("shop", SHOP, BLOG, True), ("secret", SECRET, NEW, False):
            peer = self.enterContext(Peer(voter.peer, old, restricted=restricted))
            self.secret_file(name + "2", new)
            wait_until(lambda: peer.ask_time() and is_accepted(new, restricted), "the new secret to be valid")
            self.assertTrue(peer.ask_time())
            self.secret_file(name, new)
            wait_until(lambda: not peer.ask_time(), "the connection to end")
            self.assertFalse(is_accepted(old, restricted))
        self.assertEqual(voter.proxy.log().count("the secret of this connection has been removed"), 2)


if __name__ == "__main__":
    main()
