"""`make soak ONLY=kubernetes`: each variant of the chart, the upgrades that could lose keys, and failures."""

import base64
import os
import ssl

from deployment.charts import CHART, FOLDER, ChartTest, manifests
from deployment.packages import read
from deployment.pod_network import GATEWAY
from harness import connect, main, run
from harness.certificates import Authority
from harness.counting_load import STALLS

PROXIES = ["quorate-0", "quorate-1", "quorate-2"]
ROLL = "servers.podAnnotations.restart=once"


class Variants(ChartTest):
    def setUp(self):
        super().setUp()
        self.start_kubernetes()

    def secret(self, name, data):
        self.api.delete(f"secrets/{name}")
        self.api.create({"kind": "Secret", "metadata": {"name": name}, "stringData": data})

    def primary(self):
        return self.pool()["shards"][0]["primary"].split(".")[0]

    def copies(self):
        return [shard["copies"] for shard in self.pool()["shards"]]

    def test_shards_leave_and_return_by_upgrades_and_rollbacks(self):
        self.install("shards=2")
        self.start_writer()
        self.upgrade("shards=1")
        self.check_keys()
        for revision, copies in (1, [2, 2]), (2, [2]):
            self.wait(lambda: ("quorate-shard-1-0" in self.nodes.pod_objects) == (revision == 2), "old pods to stop")
            self.must_helm("rollback", "quorate", revision)
            self.assertEqual(self.copies(), copies)
            self.check_keys()
        self.await_all_well()

    def test_the_mode_and_the_replicas_change_and_harmful_upgrades_are_refused(self):
        self.install("shards=2,consistency=none")
        self.start_writer()
        self.check_refused("shards=1,consistency=all", "Add servers in one upgrade")
        self.check_refused("consistency=quorum", "cannot change to or from")
        self.check_refused("protocol=memcached", "cannot change")
        self.check_refused("tls.enabled=true", "cannot change")
        self.check_refused("pool.busy_timout=1s", "did you mean")
        for values, copies in (
            ("consistency=async,replicasPerShard=2", 3),
            (f"consistency=all,replicasPerShard=1,{ROLL}", 2),
            ("consistency=none", 1),
            ("consistency=all", 2),
        ):
            self.upgrade(values)
            self.assertEqual(self.copies(), [copies] * 2)
            self.check_keys()

    def test_settings_of_the_servers_and_of_the_pool_change(self):
        self.install("shards=1")
        self.start_writer()
        self.upgrade("servers.maxMemoryMiB=100,servers.redisConfig=maxmemory-policy allkeys-lru")
        self.check_keys()
        self.secret("keys", {"key": base64.b64encode(os.urandom(32)).decode()})
        self.upgrade("proxies.extraSecret=keys,pool.encrypt_keys[0]=${file:/run/secrets/extra/key}")
        self.upgrade("pool.encrypt_keys[0]=${file:/run/secrets/extra/key}", "--set-string", "pool.encrypt_prefixes={1}")
        self.assertEqual(self.pool()["policies"]["encrypt"], [{"prefix": "1", "stage": "strict"}])
        self.check_refused("pool.encrypt_prefixes={other}", "upgrade.allowPlaintext")
        self.check_keys(allows_errors=True)

    def test_evictions_crashes_and_lost_volumes_lose_no_key(self):
        self.install("shards=1")
        self.start_writer()
        servers = ["quorate-shard-0-0", "quorate-shard-0-1"]
        self.wait(lambda: self.api.evict(servers[0]), "an eviction")
        self.assertFalse(self.api.evict(servers[1]))
        self.wait(lambda: self.api.evict(servers[1]), "the next eviction")
        self.await_pods()
        for name in servers:  # a deletion does not ask the budget
            self.api.delete(f"pods/{name}")
        self.await_pods()
        self.check_keys()
        self.assertEqual(self.pool()["failovers"]["count"], 0)
        self.crash(self.primary())
        self.crash(self.primary(), loses_volumes=True)
        self.crash("quorate-1", loses_volumes=True)
        self.wait(lambda: self.voters() == 3, "three voters")
        self.check_keys(allows_errors=True)
        self.crash(*PROXIES, *servers)
        self.check_keys(allows_errors=True)

    def test_the_proxies_grow_and_shrink_and_a_new_installation_finds_the_keys(self):
        self.install("shards=1")
        self.start_writer()
        for count in 5, 3, 5, 3:
            self.upgrade(f"proxies.count={count}")
            self.wait(lambda: self.voters() == count, f"{count} voters")
            self.await_all_well()
            if count == 3:
                refused = self.helm("upgrade", "quorate", CHART, "--reuse-values", "--set", "proxies.count=5")
                self.assertIn("kubectl delete pvc data-quorate-3", refused.stderr)
                for number in 3, 4:
                    self.api.delete(f"persistentvolumeclaims/data-quorate-{number}")
                self.wait(
                    lambda: not {"data-quorate-3", "data-quorate-4"} & set(self.nodes.claims), "the volumes to go"
                )
        self.must_helm("uninstall", "quorate")
        self.wait(lambda: not self.nodes.pod_objects, "all pods to stop")
        self.install("shards=1")
        self.check_keys(allows_errors=True)

    def test_a_rollback_ends_an_upgrade_whose_pods_cannot_start(self):
        self.install("shards=1")
        self.start_writer()
        self.assertNotEqual(
            self.helm(
                "upgrade",
                "quorate",
                CHART,
                "--reuse-values",
                "--timeout=30s",
                "--set",
                "shards=2,servers.resources.requests.cpu=100",
            ).returncode,
            0,
        )
        self.assertNotEqual(self.helm("test", "quorate").returncode, 0)
        self.must_helm("rollback", "quorate", 1)
        self.assertEqual(self.copies(), [2])
        self.check_keys()

    def test_all_pods_roll_at_once_with_the_default_pauses_while_dns_caches_old_addresses(self):
        self.nodes.network.dns_cache_seconds = 30
        self.must_helm("install", "quorate", CHART, "--wait")
        self.start_writer()
        self.upgrade("image.tag=next,shards=3,upgrade.maxPauseMilliseconds=2500")
        self.assertLessEqual(len(self.writer.errors), len(PROXIES), self.writer.errors)
        self.check_keys(allows_errors=True)
        self.assertEqual(self.pool()["failovers"]["count"], 0)

    def test_servers_without_volumes_roll_only_if_they_have_replicas(self):
        self.install("shards=1,consistency=none,servers.persistence.enabled=false")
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
            # On a busy machine, a proxy may give another up, and with it the writes that it has forwarded.
            self.check_keys(
                allows_errors=any(words in self.nodes.log(f"{pod}.quorate") for pod in PROXIES for words in STALLS)
            )
        text = read(FOLDER, "sidecar.yaml")
        self.check_sidecars(self.start_sidecars(text.replace("# - {", "- {") if consistency == "byzantine" else text))
        self.must_helm("test", "quorate")

    def test_a_quorum_pool_rolls_grows_and_shrinks(self):
        self.check_quorum_pool("quorum", 3)

    def test_a_byzantine_pool_rolls_grows_and_shrinks(self):
        self.check_quorum_pool("byzantine", 4)

    def ask_memcached(self, *requests):
        with connect(f"{self.nodes.network.resolve('quorate')[0]}:11211", tls=self.tls) as client:
            return [client.sendall(request + b"\r\n") or client.recv(100) for request in requests][-1]

    def test_memcached_loses_items_only_with_consent(self):
        self.install("shards=2,protocol=memcached")
        self.assertEqual(self.ask_memcached(b"set k 0 0 1\r\nv"), b"STORED\r\n")
        for values in "shards=3", "shards=1":
            self.upgrade(values)
            self.assertEqual(self.ask_memcached(b"add k 0 0 1\r\nw"), b"NOT_STORED\r\n")
        self.check_refused(ROLL, "upgrade.allowKeyLoss")
        self.upgrade(f"{ROLL},upgrade.allowKeyLoss=true")
        self.assertEqual(self.ask_memcached(b"set k 0 0 1\r\nv"), b"STORED\r\n")
        self.assertEqual(self.copies(), [2])
        self.must_helm("test", "quorate")

    def test_existing_servers_get_a_shard_and_lose_another(self):
        def shard():
            ports = [self.redis("--bind", "0.0.0.0", "--requirepass", "theirs").port for _ in range(2)]
            return "{" + ",".join(f"{GATEWAY}:{port}" for port in ports) + "}"

        self.secret("theirs", {"password": "theirs"})
        first, second = shard(), shard()
        self.install(f"existingServers.backends[0]={first},existingServers.passwordSecret=theirs")
        self.start_writer()
        for shards in [first, second], [second]:
            self.upgrade(",".join(f"existingServers.backends[{n}]={one}" for n, one in enumerate(shards)))
            self.assertEqual(self.copies(), [2] * len(shards))
            self.check_keys()
        self.must_helm("test", "quorate")

    def install_with_tls(self, values, port):
        """Issues what the Certificates ask for, as cert-manager would. Then renews them."""
        authority, issued = Authority(self.folder), {}

        def issue(wanted):
            if not (spec := wanted["spec"]).get("isCA"):
                one = authority.issue(spec["commonName"], spec["dnsNames"])
                issued[spec["secretName"]] = ssl.PEM_cert_to_DER_cert(read(one.certificate))
                self.secret(
                    spec["secretName"],
                    {"tls.crt": read(one.certificate), "tls.key": read(one.key), "ca.crt": read(one.ca)},
                )

        def shown_by(pod):
            with connect(f"{self.nodes.pods[pod].address}:{port}", tls=self.tls) as client:
                return client.getpeercert(True)

        certificates = self.api.watch("certificates", issue)
        self.tls = authority.client(authority.issue())
        self.tls.check_hostname = False
        self.install(f"shards=1,tls.enabled=true,tls.clients=required,{values}")
        for wanted in certificates.values():
            issue(wanted)
        for pod, secret in ("quorate-shard-0-0", "quorate-server-tls"), ("quorate-0", "quorate-proxy-tls"):
            self.wait(lambda: shown_by(pod) == issued[secret], f"the new certificate of {pod}")

    def test_tls_with_redis(self):
        self.install_with_tls("protocol=redis", 6379)
        self.start_writer()
        sidecars = self.start_sidecars()
        self.upgrade(f"shards=2,{ROLL}")
        self.check_keys()
        self.check_sidecars(sidecars)
        self.must_helm("test", "quorate")

    def test_tls_and_a_password_with_memcached(self):
        self.install_with_tls("protocol=memcached,auth.enabled=true", 11211)
        login = b"default " + self.password()
        self.assertNotEqual(self.ask_memcached(b"get k"), b"END\r\n")
        self.assertEqual(self.ask_memcached(b"set login 0 0 %d\r\n%s" % (len(login), login), b"get k"), b"END\r\n")

    def test_another_pod_reaches_only_the_port_of_the_clients(self):
        self.install("shards=1")
        self.api.create(
            {
                "kind": "Pod",
                "metadata": {"name": "other"},
                "spec": {"containers": [{"name": "other", "image": "your-application"}]},
            }
        )
        self.wait(lambda: "other" in self.nodes.pods and self.nodes.pods["other"].is_ready, "the pod")
        codes = [
            run(
                *self.nodes.pods["other"].in_network,
                "timeout",
                "5",
                "bash",
                "-c",
                f": < /dev/tcp/{self.nodes.pods[pod].address}/{port}",
            ).returncode
            for pod, port in (
                ("quorate-0", 6379),
                ("quorate-0", 7400),
                ("quorate-0", 9180),
                ("quorate-shard-0-0", 6379),
            )
        ]
        self.assertEqual(codes, [0, 124, 124, 124])

    def test_the_manifest_without_helm_founds_a_cluster_that_a_pod_with_a_new_volume_joins(self):
        self.secret("quorate", {"secret": "s" * 32})
        text = read(FOLDER, "cluster.yaml")
        for number in range(3):
            server = self.redis("--bind", "0.0.0.0", "--protected-mode", "no")
            text = text.replace(f"redis-{number}.redis:6379", f"{GATEWAY}:{server.port}")
        for one in manifests(text):
            self.api.create(one)
        self.await_pods()
        self.crash("quorate-2", loses_volumes=True)
        self.wait(lambda: self.voters() == 3, "three voters")
        self.await_all_well()


if __name__ == "__main__":
    main()
