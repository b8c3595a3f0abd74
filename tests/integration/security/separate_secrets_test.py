"""Each secret of SECURITY.md's table opens its own port, and no other."""

from codec.policies import OLD, SECRET as PLAINTEXT, encrypting
from harness import main, wait_until
from harness.cluster import SECRET, ClusterTest
from harness.peer import Peer
from harness.resp import Error, Resp

OPENS = {
    SECRET: "the peer port",
    "the voters' observer_secret": "the peer port as an observer",
    "the secret of a credential": "the peer port as an observer",
    "the password of p": "pool p",
    "the password of other": "pool other",
    "the password of the server": "the server",
    "the-token-of-an-operator-with-all-rights": "the admin port",
    OLD: None,
}


def logs_in(address, password):
    with Resp(address) as client:
        return not isinstance(client.ask("AUTH", password), Error)


class Secrets(ClusterTest):
    def setUp(self):
        super().setUp()
        _, shared, named, own, other, servers, token, _ = OPENS
        self.server = self.redis("--requirepass", servers)
        backends = [{"address": self.server.address, "password": servers}]
        self.admin_keys = {"operator": [{"name": "bot", "role": "all", "token": token}]}
        self.other_pools = {"other": {"backends": [self.redis().address], "password": other}}
        pool = {"backends": backends, "password": own, **encrypting()}
        credentials = {"shop": {"secret": named, "pools": ["p"]}}
        (self.voter,) = self.found("a", pool, observer_secret=shared, credentials=credentials)

    def is_peer(self, secret, restricted):
        try:
            with Peer(self.voter.peer, secret, restricted=restricted):
                return True
        except PermissionError:
            return False

    def opened_by(self, secret):
        tries = {
            "the peer port": self.is_peer(secret, False),
            "the peer port as an observer": self.is_peer(secret, True),
            "the admin port": self.voter.proxy.get("/api/v1/config", secret)[0] == 200,
            "the server": logs_in(self.server.address, secret),
            **{f"pool {name}": logs_in(pool["listen"], secret) for name, pool in self.voter.pools.items()},
        }
        return [port for port, is_open in tries.items() if is_open]

    def test_each_secret_opens_only_its_own_port(self):
        for secret, port in {**OPENS, self.voter.proxy.token(): "the admin port"}.items():
            self.assertEqual(self.opened_by(secret), [port] if port else [], secret)

    def test_the_admin_port_tells_no_secret_even_to_the_proxys_own_token(self):
        for page in "config", "export", "status", "members", "timeline":
            status, text = self.voter.proxy.get(f"/api/v1/{page}", self.voter.proxy.token())
            self.assertEqual(status, 200, page)
            self.assertEqual([secret for secret in OPENS if secret in text], [], page)

    def test_a_proxy_with_the_clusters_secret_reads_no_encrypted_value_without_the_key(self):
        pool = self.voter.pools["p"]
        with Resp(pool["listen"]) as client:
            self.assertEqual(client.ask_all([("AUTH", pool["password"]), ("SET", "s:k", PLAINTEXT)]), [b"OK"] * 2)
        thief = self.join("t", [self.voter], {"backends": pool["backends"]}, role="observer")
        with Resp(thief.pools["p"]["listen"]) as client:
            wait_until(lambda: "t" in thief.members(), "its session")
            self.assertEqual(client.ask("SET", "plain", 1), b"OK")
            self.assertIsInstance(client.ask("GET", "s:k"), Error)


if __name__ == "__main__":
    main()
