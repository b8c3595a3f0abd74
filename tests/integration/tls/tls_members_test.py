"""TLS between members: a cluster works inside it, and a member is who its certificate says."""

import ssl
import struct

import harness
from harness import HOST, QUORATE, TIME_FACTOR, connect, run, slow, wait_until
from harness.certificates import Authority
from harness.cluster import SECRET
from harness.peer import FOLLOW, REQUEST, RESPONSE, Peer, counted
from harness.quorum import QuorumTest
from harness.resp import Resp
from harness.upgrades import upgrade
from security.peer_sessions import OBSERVER_SECRET, RESTRICTED, change, open_session, refused
from tls.wiretap import Wiretap


def failed(member, reason):
    return member.proxy.metric("quorate_tls_handshake_failures_total", party="member", reason=reason)


def send_and_wait_for_end(address, data):
    with connect(address) as sock:
        try:
            sock.sendall(data)
            while sock.recv(65536):
                pass
        except ConnectionError:
            pass


class TlsCluster(QuorumTest):
    def setUp(self):
        super().setUp()
        self.ca = Authority(self.folder)
        self.pool = {"backends": [self.redis().address]}

    def profiles_of(self, member_name):
        return {"peers": self.ca.issue(member_name, names=()).profile()}

    def member(self, member_name, pool=None, **cluster):
        return super().member(member_name, pool, **{"tls": "peers", **cluster})

    def context(self, certificate):
        """Returns an ssl context for a hostile peer, which does not care whom it reaches."""
        context = self.ca.client(certificate)
        context.check_hostname = False
        return context

    def peer(self, voter, name, holder=None, secret=SECRET, **options):
        """Returns a Peer that calls itself `name`, with a certificate for `holder`."""
        context = self.context(self.ca.issue(holder or name, names=()))
        return Peer(voter.peer, secret, tls=context, name=name.encode(), **options)


class Serving(TlsCluster):
    @slow
    def test_certificates_alone_carry_forwards_and_a_failover_and_nothing_is_readable(self):
        tap = Wiretap(self)
        pool = {"backends": [self.redis().address for _ in range(3)], "consistency": "quorum"}
        members = self.found("abc", pool, links=tap, secret=None, name="own-cluster")
        observer = self.join("o", members, pool, role="observer", secret=None, name="own-cluster")
        value = b"readable" * 20_000

        def stores(member, key):
            with Resp(member.proxy.address()) as client:
                return client.ask("SET", key, value) == b"OK" and client.ask("GET", key) == value

        wait_until(lambda: observer.member_status()["has_leader"], "the observer to follow", 60)
        for member in (*members, observer):  # at most one of them owns the key
            wait_until(lambda: stores(member, "large"), "a large value to be stored", 60)
        wire = b"".join(tap.sent) + tap.answered
        self.assertGreater(len(wire), 2 * len(value))
        for text in (b"readable", b"QUORATE", b"own-cluster"):
            self.assertEqual(wire.count(text), 0, text)

        owner = wait_until(
            lambda: [one for one in members if one.name.encode() == self.route(one, "large")[b"owner"]], "an owner"
        )[0]
        owner.kill()
        left = [one for one in members if one is not owner]
        for member in (*left, observer):
            with Resp(member.proxy.address()) as client:
                wait_until(lambda: client.ask("GET", "large") == value, "the failover", 60)
        observer.end()
        for member in left:  # without a majority, an orderly end takes long
            member.kill()

    def test_a_repeated_frame_and_a_repeated_connection_are_refused(self):
        tap = Wiretap(self)
        members = self.found("ab", self.pool, links=tap)
        recorded = bytes(max(tap.sent, key=len))

        def refusals():
            return sum(failed(one, reason) for one in members for reason in ("bad_record", "protocol"))

        self.assertEqual(refusals(), 0)
        for member in members:  # the recording was meant for one of them
            send_and_wait_for_end(member.peer, recorded)
        wait_until(lambda: refusals() == 2, "both to refuse the connection")
        tap.repeats = True
        wait_until(lambda: refusals() > 2, "a refused record")
        tap.repeats = False
        self.leader(members)
        for member in members:
            member.kill()

    def test_reloads_replace_the_ca_and_close_no_connection(self):
        # The other member has no vote, so a slow machine causes no election.
        (voter,) = self.found("a", self.pool)
        other = self.join("b", [voter], self.pool, role="learner")
        members = [voter, other]
        wait_until(lambda: all(one.proxy.events("member connected") for one in members), "both connections")

        def state():
            return [
                (
                    one.member_status()["term"],
                    one.proxy.events("member connected"),
                    one.proxy.events("no connection to member"),
                )
                for one in members
            ]

        wait_until(lambda: other.member_status()["has_leader"], "the learner to follow")
        before = state()
        old, new = self.ca, Authority(self.folder, "new CA")
        with open(old.ca) as first, open(new.ca) as second:
            both = self.write("both.pem", first.read() + second.read())
        for signer, trusted in ((old, both), (new, both), (new, new.ca)):
            for member in members:
                member.tls["peers"] = signer.issue(member.name, names=()).profile(ca=trusted)
                member.write_config()
                self.ok(member.proxy.reload())
        after = state()
        if "silent for too long" not in str(after):  # unless the machine has stalled
            self.assertEqual(after, before)

        # A new process has only the new CA. So it needs the listener and the dialer of the other.
        other.end()
        other.start()
        wait_until(
            lambda: other.proxy.events("member connected")
            and len(voter.proxy.events("member connected")) > len(after[0][1]),
            "new connections",
        )

    def test_a_certificate_that_must_wait_for_a_restart_does_not_hide_the_one_in_use(self):
        (voter,) = self.found("a", self.pool)
        voter.cluster["tls"] = None
        voter.tls["peers"] = self.ca.issue("a", days=(-1, 900)).profile()
        voter.write_config()
        for _ in range(2):
            done = voter.proxy.reload()
            self.assertIn("keeps its certificates until a restart", self.ok(done) + done.stderr)
            self.assertTrue(voter.proxy.metric("quorate_tls_certificate_expiry_seconds", profile="peers-until-restart"))

    @slow
    def test_a_running_cluster_moves_to_tls_one_member_after_another(self):
        members = self.found("abc", self.pool, tls=None)
        added = self.redis().address
        self.leader(members)
        wait_until(
            lambda: members[0].cli("backend", "add", added, "--yes").returncode == 0 or members[0].state(added),
            "a change",
        )
        for member in members:
            member.end()
            member.cluster["tls"] = "peers"
            member.write_config()
            member.start()
            if member is members[0]:
                plain = members[1].proxy
                wait_until(lambda: "this peer port speaks only TLS" in plain.log(), "the dialer's line")
                wait_until(lambda: "this member has no [cluster] tls" in plain.log(), "the listener's line")
                wait_until(
                    lambda: any("TLS: " in line for line in member.proxy.events("no connection to member")),
                    "the line of the member with TLS",
                )
        self.leader(members)
        wait_until(lambda: all(one.state(added) for one in members), "the change to be kept")

    @slow
    def test_an_upgrade_keeps_a_member_in_its_cluster(self):
        members = self.found("abc", self.pool)
        leader = self.leader(members)
        upgrade(self, leader.proxy).old.wait(60 * TIME_FACTOR)
        self.leader(members)
        self.wait_for_voters(members, "abc")


class Impostors(TlsCluster):
    def test_a_peer_with_a_wrong_or_an_expired_certificate_or_with_none_gets_no_hello(self):
        (voter,) = self.found("a", self.pool)

        def is_refused(certificate, reason):
            with self.assertRaises((ssl.SSLError, ConnectionError, struct.error), msg=reason):
                Peer(voter.peer, SECRET, tls=self.context(certificate), name=b"b")
            return failed(voter, reason)

        for reason, certificate in (
            ("untrusted", Authority(self.folder, "other CA").issue("b")),
            ("expired", self.ca.issue("b", days=(-2, -1))),
            ("no_certificate", None),
        ):
            wait_until(lambda: is_refused(certificate, reason), f"the count of {reason}")
        with self.assertRaisesRegex(PermissionError, "speaks only TLS"):
            Peer(voter.peer, SECRET)
        with self.assertRaisesRegex(PermissionError, "secrets differ"):
            self.peer(voter, "b", secret="")

    def test_a_member_cannot_take_the_name_or_the_id_of_another(self):
        voter, b, c = members = self.found("abc", self.pool)
        self.wait_for_voters(members, "abc")
        b.kill()
        c.kill()
        with self.assertRaisesRegex(PermissionError, "does not name member c"):
            self.peer(voter, "c", holder="b", member=3)
        with self.assertRaisesRegex(PermissionError, "whose id b claims"):
            self.peer(voter, "b", member=3)
        self.assertEqual(refused(voter, "name"), 2)
        with self.peer(voter, "b") as peer:
            for question in (
                b'{"op":"register","name":"x","address":"h:1"}',
                b'{"op":"admit","id":3,"address":"h:1","joining":true}',
            ):
                peer.send(REQUEST, question)
                self.assertIn(b"in the name of another member", peer.receive(RESPONSE))

        # b listens where a expects c.
        b.cluster["listen"] = c.peer
        b.write_config()
        b.start()
        wait_until(
            lambda: "member b has answered at the address of another member" in voter.proxy.log(),
            "the dialer's refusal",
        )

    def test_a_member_does_not_talk_to_a_listener_of_another_ca(self):
        (voter,) = self.found("a", self.pool)
        observer = self.member("o", self.pool, role="observer", join=[voter.peer])
        observer.tls["peers"] = Authority(self.folder, "other CA").issue("o").profile()
        observer.write_config()
        observer.start()
        wait_until(lambda: failed(observer, "untrusted"), "the refusal")
        self.assertFalse(observer.member_status()["has_leader"])

    def test_a_restricted_observer_stays_restricted_and_keeps_to_its_name(self):
        (voter,) = self.found("a", self.pool, observer_secret=OBSERVER_SECRET)
        observer = self.join("o", [voter], self.pool, **RESTRICTED)
        wait_until(lambda: "o" in observer.members(), "its session")
        self.assertIn("cannot change the cluster", observer.cli("backend", "add", f"{HOST}:1", "--yes").stderr)
        for name, is_done in (("x", True), ("y", False)):  # the session is named "x"
            with self.peer(voter, name, secret=OBSERVER_SECRET, restricted=True) as peer:
                peer.send(FOLLOW, struct.pack("<BH32xq", 1, 2, 10**9))  # Subscribe
                peer.send(FOLLOW, struct.pack("<BQ", 3, 1) + open_session(ord(name)))
                self.assertEqual(peer.receive(FOLLOW, b"\4")[9] == 1, is_done, name)

    @slow
    def test_silent_strangers_keep_no_member_out(self):
        (voter,) = self.found("a", self.pool, secret=None)
        for number in range(300):
            stranger = self.enterContext(connect(voter.peer))
            stranger.sendall(b"\x16\x03\x01\x02\x00"[: number % 6])
        self.wait_for_voters([voter, self.join("b", [voter], self.pool, secret=None)], "ab")
        wait_until(lambda: failed(voter, "timeout") >= 300, "the strangers to be closed")

    def test_certificates_alone_need_a_ca_that_signs_nobody_else(self):
        member = self.member("a", self.pool, secret=None, listen="192.0.2.1:7400", bootstrap=["a=192.0.2.1:7400"])
        self.ok(run(QUORATE, "check", member.config))
        member.tls["other"] = self.ca.issue().profile(clients="optional")
        for keys, who in (
            ({"backend_tls": "other"}, "servers"),
            ({"listen": [harness.tls_listener("other")]}, "clients"),
        ):
            member.pools["p"].update(keys)
            member.write_config()
            self.assertIn(
                f"the {who} of pool p have certificates of the same CA", run(QUORATE, "check", member.config).stderr
            )
        member.cluster["secret"] = SECRET
        member.write_config()
        self.ok(run(QUORATE, "check", member.config))
        member.cluster["secret"] = None
        with open(self.ca.intermediate().issue().certificate) as chain:
            intermediate = "-----BEGIN" + chain.read().split("-----BEGIN")[2]
        member.tls["other"]["ca"] = self.write("intermediate.pem", intermediate)
        member.write_config()
        self.assertIn("have certificates of the same CA", run(QUORATE, "check", member.config).stderr)

    def test_an_observer_with_every_right_cannot_give_a_member_another_name(self):
        (voter,) = self.found("a", self.pool)
        wait_until(lambda: "a" in voter.members(), "the member's name")
        with self.peer(voter, "o") as peer:
            peer.send(FOLLOW, struct.pack("<BH32xq", 1, 2, 10**9))  # Subscribe
            describe = change(3, struct.pack("<Q", 1) + counted(b"o") + counted(voter.peer.encode()))
            peer.send(FOLLOW, struct.pack("<BQ", 3, 1) + describe)
            self.assertIn(b"only a member itself", peer.receive(FOLLOW, b"\4"))


if __name__ == "__main__":
    harness.main()
