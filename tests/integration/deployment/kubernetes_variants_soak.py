"""`make soak ONLY=helm-variants`: the chart's other modes, TLS and existing servers in lab.py, under load."""

from deployment.charts import FOLDER
from deployment.lab import ROUTER
from deployment.lab_cases import ROLL, LabTest
from deployment.packages import read
from harness import connect, main


class Variants(LabTest):
    def test_servers_without_volumes_roll_only_if_they_have_replicas(self):
        self.install("consistency=none,servers.persistence.enabled=false")
        self.start_writer()
        self.check_refused(f"consistency=all,{ROLL}", "upgrade.allowKeyLoss")
        self.upgrade("consistency=all")
        self.upgrade(ROLL)
        self.check_keys()

    def check_quorum_pool(self, consistency, count):
        self.install(f"consistency={consistency}")
        self.start_writer()
        for values in ROLL, *(f"quorumServers={count + more}" for more in (1, 0, 1)):
            self.upgrade(values)
            self.check_keys()
        text = read(FOLDER, "sidecar.yaml")
        sidecars = self.start_sidecars(text.replace("# - {", "- {") if consistency == "byzantine" else text)
        self.check_keys()
        self.await_all_well(*sidecars)
        self.must_helm("test", "quorate")

    def test_a_quorum_pool_rolls_grows_and_shrinks(self):
        self.check_quorum_pool("quorum", 3)

    def test_a_byzantine_pool_rolls_grows_and_shrinks(self):
        self.check_quorum_pool("byzantine", 4)

    def test_memcached_loses_items_only_with_consent(self):
        self.install("shards=2,protocol=memcached")
        writer = self.start_writer()
        for values in "shards=3", "shards=1":
            count = writer.count
            self.upgrade(values)
            self.check_keys(misses_from=count)  # the writes just before the cutover
        self.check_refused(ROLL, "upgrade.allowKeyLoss")
        self.upgrade(f"{ROLL},upgrade.allowKeyLoss=true")
        self.check_keys(misses_from=0)
        self.assertEqual(self.copies(), [2])
        self.must_helm("test", "quorate")

    def test_existing_servers_get_a_shard_and_lose_another(self):
        def shard():
            ports = [self.redis("--bind", "0.0.0.0", "--requirepass", "theirs").port for _ in range(2)]
            return "{" + ",".join(f"{ROUTER}:{port}" for port in ports) + "}"

        self.put_secret("theirs", {"password": "theirs"})
        first, second = shard(), shard()
        self.install(f"existingServers.backends[0]={first},existingServers.passwordSecret=theirs")
        self.start_writer()
        for shards in [first, second], [second]:
            self.upgrade(",".join(f"existingServers.backends[{n}]={one}" for n, one in enumerate(shards)))
            self.assertEqual(self.copies(), [2] * len(shards))
            self.check_keys()
        self.must_helm("test", "quorate")

    def check_renewal(self, port):
        def shown_by(pod):
            with connect(f"{self.address(pod)}:{port}", tls=self.tls) as client:
                return client.getpeercert(True)

        for certificate in self.named("certificates").values():
            self.issue(certificate)
        for pod, secret in ("quorate-shard-0-0", "quorate-server-tls"), ("quorate-0", "quorate-proxy-tls"):
            self.wait(lambda: shown_by(pod) == self.issued[secret], f"the new certificate of {pod}")
        self.check_keys()

    def test_tls_with_redis(self):
        self.install_with_tls()
        self.start_writer()
        sidecars = self.start_sidecars()
        self.check_renewal(6379)
        self.upgrade(f"shards=2,{ROLL}")
        self.check_keys()
        self.await_all_well(*sidecars)
        self.must_helm("test", "quorate")

    def test_tls_and_a_password_with_memcached(self):
        self.install_with_tls("protocol=memcached,auth.enabled=true")
        self.start_writer()
        self.check_renewal(11211)
        with connect(f"{self.address('quorate-0')}:11211", tls=self.tls) as client:
            client.sendall(b"get 0\r\n")
            self.assertNotRegex(client.recv(100), b"VALUE|END")


if __name__ == "__main__":
    main()
