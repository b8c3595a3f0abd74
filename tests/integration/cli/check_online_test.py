"""`quorate check --online` accepts each kind of pool that `quorate run` serves, and reports the
problem with any other pool."""

import harness
from harness import HOST, QUORATE, free_port, run, slow, wait_until
from harness.fakes import FakeRedis
from harness.resp import Resp


class LongCursors(FakeRedis):
    """Answers SCAN with `cursor`, and adds `field` to INFO."""

    def __init__(self, cursor, field=b""):
        self.cursor, self.field = cursor, field
        super().__init__()

    def execute(self, words):
        if words[0].upper() == b"INFO":
            return self.bulk(b"redis_version:4.0.0\r\nrole:master\r\n" + self.field)
        if words[0].upper() == b"SCAN":
            return b"*2\r\n" + self.bulk(self.cursor) + b"*0\r\n"
        return super().execute(words)


class CheckOnline(harness.Test):
    def check(self, server, **settings):
        """Returns {address: state} for a pool with this one backend."""
        pool = {"backends": [server], "request_timeout": "60s", **settings}
        done = run(QUORATE, "check", "--online", self.config({"p": pool}))
        states = {row[1]: row[-1] for row in (line.split("\t") for line in done.stdout.splitlines())}
        self.assertEqual(done.returncode, int(set(states.values()) != {"ok"}), done.stderr)
        return states

    def test_cursors_that_are_too_long_for_the_pool_are_named(self):
        for how in [b"%d" % 2**61], [b"_key"], [b"0", b"kvrocks_version:2.12.0\r\n"]:
            server = LongCursors(*how)
            self.addCleanup(server.close)
            for others in [], [self.redis().address]:
                done = run(QUORATE, "check", "--online", self.config({"p": {"backends": [server.address, *others]}}))
                self.assertEqual(f"SCAN will not work: the cursors of {server.address} " in done.stderr, bool(others))

    @slow
    def test_a_cluster_is_accepted_if_it_has_its_slots(self):
        node = self.redis(
            "--cluster-enabled", "yes", "--cluster-port", str(free_port()), "--cluster-announce-ip", HOST
        ).address
        self.assertIn("no slots", self.check(node, discovery="cluster")[node])
        with Resp(node) as client:
            client.ask("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
            wait_until(lambda: b"cluster_state:ok" in client.ask("CLUSTER", "INFO"), "the cluster")
        self.assertEqual(self.check(node, discovery="cluster"), {node: "ok"})
        self.assertIn('discovery = "cluster"', self.check(node)[node])
        plain = self.redis().address
        self.assertEqual(self.check(plain, discovery="cluster"), {plain: "does not run in cluster mode"})

    def test_a_sentinel_and_its_primary_are_asked_with_their_own_passwords(self):
        primary = self.redis("--requirepass", "data")
        port = free_port()
        sentinel = f"{HOST}:{port}"
        config = self.write(
            "sentinel.conf",
            f"port {port}\nbind {HOST}\nrequirepass watch\n"
            f"sentinel monitor main {HOST} {primary.port} 1\nsentinel auth-pass main data\n",
        )
        harness.Server(self, ["redis-server", config, "--sentinel"], sentinel).start()

        def check(password, name, **more):
            return self.check(
                {"address": sentinel, "password": password, "db": 2},
                discovery="sentinel",
                sentinel_name=name,
                sentinel_password="watch",
                **more,
            )

        self.assertEqual(check("data", "main"), {sentinel: "ok", primary.address: "ok"})
        self.assertIn("WRONGPASS", check("wrong", "main")[primary.address])
        self.assertIn("NOAUTH", check("data", "main", password_hosts=["10.0.0.0/8"])[primary.address])
        self.assertIn("No such master", check("data", "other")[sentinel])
        self.assertIn("is a sentinel", self.check({"address": sentinel, "password": "watch"})[sentinel])

    @slow
    def test_a_memcached_with_an_auth_file_is_accepted(self):
        address = self.memcached("-Y", self.write("users", "app:secret\nu:pw\n")).address
        for user, password, state in ("app", "secret", "^ok$"), ("u", "pw", "^ok$"), ("app", "wrong", "^CLIENT_ERROR"):
            server = {"address": address, "user": user, "password": password}
            states = self.check(server, protocol="memcached", connect_timeout="2s")
            self.assertRegex(states[address], state)


if __name__ == "__main__":
    harness.main()
