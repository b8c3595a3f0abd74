"""Access control on the peer port and the admin port, and the addresses that receive passwords."""

import contextlib
import socket
import struct
import threading

import harness
from harness import QUORATE, connect, run, slow, wait_until
from harness.cluster import SECRET
from harness.fakes import FakeRedis
from harness.peer import ASK_TIME, FOLLOW, FORWARD, FORWARD_REPLY, MEMBER, PIECE, REQUEST, RESPONSE, TIME, Peer, frame
from harness.quorum import QuorumTest
from harness.resp import Resp
from security.peer_sessions import OBSERVER_SECRET, RESTRICTED, change, forged_forward, open_session, refused


def request_vote(term):
    return struct.pack("<BBQQQB", 1, 3, term, 0, 0, 1)


class Frames(QuorumTest):
    def setUp(self):
        super().setUp()
        (self.voter,) = self.found("a", {"backends": [self.redis().address]})

    def test_an_injected_frame_ends_its_connection_and_changes_nothing(self):
        with Peer(self.voter.peer, SECRET, member=9) as peer:
            peer.socket.sendall(frame(MEMBER, request_vote(1 << 62)))
            peer.wait_for_end()
        self.assertLess(self.voter.member_status()["term"], 1000)
        self.assertEqual(refused(self.voter, "frame"), 1)

    def test_an_absurd_term_is_refused_even_from_a_holder_of_the_secret(self):
        for term in (1 << 62, (1 << 62) - 1, 1 << 32):
            pre_vote_response = struct.pack("<BBQQB", 1, 2, term, 0, 0)
            heartbeat = struct.pack("<BBQQQ", 1, 8, term, 0, 0)
            for message in (request_vote(term), pre_vote_response, heartbeat):
                with Peer(self.voter.peer, SECRET, member=9) as peer:
                    peer.send(MEMBER, message)
                    peer.wait_for_end()
        self.assertLess(self.voter.member_status()["term"], 1000)
        self.assertEqual(self.voter.proxy.log().count("sent an absurd term"), 9)

    def test_pieces_that_announce_too_much_end_their_connection(self):
        with Peer(self.voter.peer, SECRET) as peer:
            for lane in range(2):
                peer.send(PIECE, struct.pack("<BBI", lane, FORWARD, 300 << 20) + b"x")
            peer.wait_for_end()
        self.assertEqual(refused(self.voter, "frame"), 1)

    def test_a_member_does_not_wait_for_all_forwards_of_the_observers(self):
        with contextlib.ExitStack() as stack:
            member = stack.enter_context(Peer(self.voter.peer, SECRET, member=9))
            observers = [stack.enter_context(Peer(self.voter.peer, SECRET)) for _ in range(8)]
            self.voter.proxy.freeze()
            for observer in observers:
                observer.send(FORWARD, forged_forward(b"INCR", b"k"), times=300)
            for peer in (*observers, member):
                peer.send(ASK_TIME, bytes(8))
            self.voter.proxy.thaw()
            # The voter's clock shows the order in which it has answered.
            of_member, *of_observers = (struct.unpack_from("<16xQ", one.receive(TIME)) for one in (member, *observers))
        self.assertLess(of_member, max(of_observers))

    def test_guesses_of_the_secret_are_counted_and_logged(self):
        for guess in range(20):
            self.assertRaises(PermissionError, Peer, self.voter.peer, str(guess), restricted=guess % 2)
        self.assertEqual(refused(self.voter, "secret"), 20)
        self.assertIn("from=127.", self.voter.proxy.events("peer refused")[0])


class Observers(QuorumTest):
    def voter(self, **pool):
        self.pool = pool or {"backends": [self.redis().address]}
        return self.found("a", self.pool, observer_secret=OBSERVER_SECRET)[0]

    def test_an_observer_subscribes_and_its_changes_are_refused(self):
        voter = self.voter()
        key = self.ok(run(QUORATE, "member", "voter-key", "--config", voter.config)).strip()
        observer = self.join("o", [voter], self.pool, voter_key=key, **RESTRICTED)
        wait_until(lambda: "o" in observer.members(), "its session")
        new = self.redis().address
        done = observer.cli("backend", "replace", self.pool["backends"][0], new, "--yes")
        self.assertIn("cannot change the cluster", done.stderr)
        self.assertEqual(refused(voter, "order"), 1)
        self.assertIsNone(voter.state(new))
        self.ok(voter.cli("backend", "add", new, "--yes"))
        wait_until(lambda: observer.state(new), "the observer to get the change")

    def test_a_peer_reloads_no_file_whose_text_it_does_not_know(self):
        voter = self.voter()
        with Peer(voter.peer, SECRET) as peer:
            for file_hash, refusal in (0, b"names no file"), (1, b"differs"):
                flags = b'"is_dry_run":false,"allows_hidden_keys":true,"force":true'
                peer.send(REQUEST, b'{"op":"reload","file_hash":%d,%s}' % (file_hash, flags))
                self.assertIn(refusal, peer.receive(RESPONSE))

    def test_a_hostile_holder_gets_one_plain_session_and_nothing_else(self):
        voter = self.voter()
        self.assertRaises(PermissionError, Peer, voter.peer, OBSERVER_SECRET)
        self.assertRaises(PermissionError, Peer, voter.peer, OBSERVER_SECRET, 9, restricted=True)
        with Peer(voter.peer, OBSERVER_SECRET, restricted=True) as peer:
            for question in (
                b'{"op":"register","name":"x","address":"h:1"}',
                b'{"op":"admit","id":2,"address":"h:1","joining":true}',
            ):
                peer.send(REQUEST, question)
                self.assertIn(b"cannot change the cluster", peer.receive(RESPONSE))

            def propose(request):
                peer.send(FOLLOW, struct.pack("<BQ", 3, 1) + request)
                return peer.receive(FOLLOW, b"\4")[9:]

            peer.send(FOLLOW, struct.pack("<BH32xq", 1, 2, 10**9))  # Subscribe
            self.assertEqual(propose(open_session(7))[0], 1)  # Done
            for what, request in {
                "a second session": open_session(8),
                "a member's session": open_session(7, member=1),
                "slots": open_session(7, coordinator=True),
                "end a session": change(6, struct.pack("<IB", 1, 0)),
                "remove a pool": change(8, struct.pack("<I", 1)),
                "remove a voter": struct.pack("<BIBQ", 2, 1, 3, 1),
                "another leader": struct.pack("<BQ", 3, 1),
            }.items():
                self.assertIn(b"cannot change the cluster", propose(request), what)
            peer.send(MEMBER, request_vote(1000))
            peer.wait_for_end()
        self.assertLess(voter.member_status()["term"], 1000)

    def test_an_observer_does_not_subscribe_to_a_holder_that_poses_as_its_voter(self):
        voter = self.voter()
        observer = self.join("o", [voter], self.pool, **RESTRICTED)
        observer.proxy.wait_until_ready()
        voter.end()
        voter.cluster["secret"] = "the impostor has all but this"
        voter.write_config()
        voter.start()
        wait_until(lambda: refused(observer, "secret"), "the impostor to be refused")
        self.assertFalse(observer.member_status()["has_leader"])

    @slow
    def test_a_holder_forwards_what_clients_may_send_and_nothing_else(self):
        voter = self.voter(backends=[self.redis().address for _ in range(3)], consistency="quorum")
        observer = self.join("o", [voter], self.pool, **RESTRICTED)
        wait_until(lambda: self.serves(observer), "the pool to serve")
        with Peer(voter.peer, OBSERVER_SECRET, restricted=True) as peer:
            peer.send(FORWARD, forged_forward(b"FLUSHALL", b"SYNC"))
            self.assertIn(b"-NOPERM", peer.receive(FORWARD_REPLY))
            peer.send(FORWARD, bytes(38) + struct.pack("<I", 1) + b"a false note of a failed copy")
            peer.send(FORWARD, forged_forward(b"FLUSHALL", b"SYNC"))
            peer.receive(FORWARD_REPLY)
            self.assertNotIn("a false note", voter.get("/readyz?verbose")[1])
        with Resp(observer.proxy.address()) as client:
            self.assertEqual(client.ask("GET", "~o0"), b"x")
            self.assertEqual(client.ask_all([("MULTI",), ("INCR", "SYNC"), ("EXEC",)])[-1], [1])
            self.assertEqual(client.ask("EVAL", "return redis.call('INCR', KEYS[1])", 1, "SYNC"), 2)
            self.assertEqual(client.ask("EVAL", "return redis.call('PUBLISH', 'c', 'm')", 0), 0)
            for queued, replies in (([], []), ([("PUBLISH", "c", "m"), ("INCR", "w")], [0, 1])):
                self.assertEqual(client.ask_all([("WATCH", "w"), ("MULTI",), *queued, ("EXEC",)])[-1], replies)


class SlotTerms(QuorumTest):
    @slow
    def test_a_forward_with_an_absurd_term_leaves_its_slot_in_service(self):
        (voter,), _ = self.quorum(proxies="a")
        with Peer(voter.peer, SECRET) as peer:
            peer.send(FORWARD, forged_forward(b"INCR", b"k"))
            peer.receive(FORWARD_REPLY)
        with Resp(voter.proxy.address()) as client:
            self.assertEqual(client.ask("INCR", "k"), 2)


class Listener(FakeRedis):
    """Records every received word, including handshakes."""

    def __init__(self):
        self.words = set()
        super().__init__()

    def execute(self, words):
        self.words.update(words)
        return super().execute(words)


class Passwords(QuorumTest):
    def test_a_new_address_gets_a_password_only_when_the_file_says_so(self):
        old = self.redis("--requirepass", "hush")
        (voter,) = self.found("a", {"backends": [{"address": old.address, "name": "x", "password": "hush"}]})
        for command in (("replace", "x"), ("add",)):
            new = Listener()
            self.addCleanup(new.close)
            for how in ("--dry-run", "--yes"):
                done = voter.cli("backend", *command, new.address, how)
                self.assertNotEqual(done.returncode, 0)
                self.assertIn(f"{new.address} is sent no password", done.stderr)
            self.assertFalse(new.words)
        voter.pools["p"]["password_hosts"] = ["127.0.0.0/8"]
        voter.write_config()
        self.ok(voter.proxy.reload())
        self.ok(voter.cli("backend", "add", new.address, "--yes", "--no-migrate"))
        wait_until(lambda: b"hush" in new.words, "the password")


class AdminPort(harness.Test):
    def setUp(self):
        super().setUp()
        self.proxy, _ = self.redis_pool(1)

    def status(self, request, *headers):
        with connect(self.proxy.admin) as http:
            http.sendall("\r\n".join([f"{request} HTTP/1.1", *headers, "", ""]).encode())
            return int(http.recv(4096).split()[1])

    def test_a_foreign_host_gets_only_the_probes(self):
        for path in ("/api/v1/status", "/api/v1/ring", "/api/v1/members", "/metrics", "/readyz?verbose"):
            for headers in (
                ["Host: evil.example:9180"],
                ["Host: 127.0.0.1.evil.example"],
                ["Host:"],
                ["Empty:", "Host: evil"],
                ["Host: evil", "Host: localhost"],
            ):
                self.assertEqual(self.status(f"GET {path}", *headers), 403, headers)
            for host in ("LOCALHOST:1", "10.1.2.3:9180", "[::1]:9180", "[::1]"):
                self.assertEqual(self.status(f"GET {path}", f"Host: {host}"), 200, host)
        for path in ("/livez", "/readyz"):
            self.assertEqual(self.status(f"GET {path}", "Host: any.example"), 200)
        self.assertEqual(self.proxy.metric("quorate_admin_refused_total", reason="host"), 25)
        with open(self.proxy.config) as file:
            text = file.read()
        self.write(self.proxy.config, text.replace("[admin]", '[admin]\nhosts = ["*.example"]'))
        self.assertEqual(self.proxy.reload().returncode, 0)
        self.assertEqual(self.status("GET /metrics", "Host: any.example:9180"), 200)

    def test_a_page_of_another_site_gets_nothing_even_with_the_token(self):
        with open(self.path(f"quorate/admin-{self.proxy.facts['admin']}.token")) as file:
            right = ["Host: localhost:9180", f"Authorization: Bearer {file.read().strip()}"]
        requests = [
            "GET /",
            "GET /page/main.js",
            "GET /livez",
            "GET /metrics",
            "GET /api/v1/status",
            "POST /api/v1/unpause",
        ]
        foreign = [
            "null",
            "",
            "http://evil.example",
            "http://localhost",
            "http://localhost:9181",
            "http://localhost:9180.evil.example",
            "http://localhost:9180\r\nOrigin: null",
        ]
        for request in requests:
            for origin in foreign:
                self.assertEqual(self.status(request, *right, f"Origin: {origin}"), 403, (request, origin))
            for origin in ("http://localhost:9180", "https://LOCALHOST:9180"):
                self.assertEqual(self.status(request, *right, f"Origin: {origin}"), 200, (request, origin))
        self.assertEqual(self.status("OPTIONS /api/v1/change", *right, "Origin: http://evil.example"), 403)
        self.assertEqual(
            self.proxy.metric("quorate_admin_refused_total", reason="origin"), len(requests) * len(foreign) + 1
        )

    def test_another_listener_on_this_host_learns_nothing_that_the_proxy_accepts(self):
        port = self.proxy.facts["admin"]
        thief = self.enterContext(socket.create_server((harness.HOST.rsplit(".", 1)[0] + ".255", port)))
        requests = []

        def listen():
            with thief.accept()[0] as connection:
                requests.append(connection.recv(65536).decode())

        for words in (["reload"], ["pool", "unpause"]):
            listener = threading.Thread(target=listen, daemon=True)
            listener.start()
            self.assertNotEqual(
                run(QUORATE, *words, "--admin", "%s:%d" % thief.getsockname(), env=self.env).returncode, 0
            )
            listener.join()
            self.assertNotIn(self.proxy.token(), requests[-1])
            (header,) = [line for line in requests[-1].split("\r\n") if line.startswith("Authorization")]
            self.assertEqual(self.status("POST /api/v1/unpause", header), 401)
            self.assertEqual(run(QUORATE, *words, "--admin", self.proxy.admin, env=self.env).returncode, 0)

    def test_the_login_of_a_reverse_proxy_counts_as_no_token(self):
        login = "Authorization: Basic dTpw"
        self.assertEqual([self.status(f"GET /api/v1/{path}", login) for path in ("status", "config")], [200, 401])

    def test_guesses_of_the_token_are_counted_and_logged(self):
        for guess in range(20):
            self.assertEqual(self.status("POST /api/v1/change", f"Authorization: Bearer {guess}"), 401)
        self.assertEqual(self.proxy.metric("quorate_admin_refused_total", reason="token"), 20)
        self.assertIn("from=127.", self.proxy.events("admin request refused")[0])


if __name__ == "__main__":
    harness.main()
