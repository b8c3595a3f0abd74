"""`make soak ONLY=kubernetes`: the first start of the chart in lab.py, access to it, and failures under load."""

import re
from concurrent.futures import ThreadPoolExecutor

from deployment.charts import FOLDER, manifests
from deployment.lab import ROUTER, is_ready
from deployment.lab_cases import PROXIES, LabTest
from deployment.machine import in_network
from deployment.packages import read
from harness import connect, main
from harness.resp import Resp

SERVERS = "quorate-shard-0-0", "quorate-shard-0-1"
# While pods move, two servers of the quorum pool do all its work, on a small part of the host's cores.
CROWDED = "pool.connect_timeout=2s,pool.busy_timeout=12s"


def answers(address):
    try:
        connect(address, timeout=5).close()
        return True
    except TimeoutError:
        return False


class FirstStart(LabTest):
    def test_a_healthy_first_start_has_one_shard_and_logs_no_warning(self):
        self.install()
        self.start_writer()
        self.check_keys()
        self.must_helm("test", "quorate")
        self.assertEqual(self.copies(), [2])
        pods = self.named("pods")
        for names in PROXIES, SERVERS:
            self.assertEqual(len({pods[name]["spec"]["nodeName"] for name in names}), len(names))
        with Resp(f"{self.address('quorate-0')}:6379") as client:
            self.assertIn(b"NOAUTH", client.ask("GET", "0"))
        logs = "".join(self.log(container=name) for name in ("quorate", "agent", "apply"))
        self.assertEqual("\n".join(re.findall(r".*(?:level=warn|level=error|warning:|error:).*", logs)), "")

    def test_another_pod_reaches_only_the_port_of_the_clients_and_a_node_port_needs_a_rule(self):
        self.install("service.type=NodePort,service.nodePort=30379,service.externalTrafficPolicy=Local")
        self.must_kubectl("run", "other", "--image=your-application", "--image-pull-policy=Never")
        self.wait(lambda: is_ready(self.named("pods")["other"]), "the pod")
        proxy, server = self.address("quorate-0"), self.address(SERVERS[0])
        addresses = f"{proxy}:6379", f"{proxy}:7400", f"{proxy}:9180", f"{server}:6379"

        def reached():
            with in_network(self.processes("other")[0]):
                return list(map(answers, addresses))

        self.wait(lambda: reached() == [True, False, False, False], "the NetworkPolicies")

        node = self.lab.nodes[self.named("pods")["quorate-0"]["spec"]["nodeName"]]
        self.assertFalse(answers(f"{node.address}:30379"))
        self.upgrade("networkPolicy.clients[0].ipBlock.cidr=10.90.0.0/16")
        self.wait(lambda: answers(f"{node.address}:30379"), "the node port")
        with self.start_writer(f"{node.address}:30379").connect() as client:
            self.assertIn(f" addr={client.socket.getsockname()[0]}:".encode(), client.ask("CLIENT", "INFO"))
        self.check_keys()

    def test_the_manifest_without_helm_founds_a_cluster_that_a_pod_with_a_new_volume_joins(self):
        self.put_secret("quorate", {"secret": "s" * 32})
        text = read(FOLDER, "cluster.yaml")
        for number in range(3):
            server = self.redis("--bind", "0.0.0.0", "--protected-mode", "no")
            text = text.replace(f"redis-{number}.redis:6379", f"{ROUTER}:{server.port}")
        for one in manifests(text):
            self.api.create(one)
        self.await_pods()
        self.start_writer()
        self.crash("quorate-2", loses_volumes=True)
        self.wait(lambda: self.voters() == 3, "three voters")
        self.check_keys(stopped_proxies=1)
        self.await_all_well()


class Pods(LabTest):
    def test_evictions_crashes_and_lost_volumes_lose_no_key(self):
        self.install()
        self.start_writer()
        self.wait(lambda: self.api.evict(SERVERS[0]), "an eviction")
        self.assertFalse(self.api.evict(SERVERS[1]))
        self.wait(lambda: self.api.evict(SERVERS[1]), "the next eviction")
        self.await_pods()
        for name in SERVERS:  # a deletion does not ask the budget
            self.api.delete(f"pods/{name}")
        self.await_pods()
        self.check_keys()
        self.assertEqual(self.pool()["failovers"]["count"], 0)
        self.crash(self.primary())
        self.crash(self.primary(), loses_volumes=True)
        self.crash("quorate-1", loses_volumes=True)
        self.wait(lambda: self.voters() == 3, "three voters")
        self.check_keys(allows_errors=True)
        self.crash(*PROXIES, *SERVERS)
        self.check_keys(allows_errors=True)


class Nodes(LabTest):
    """Three releases share the nodes: the default one, `quorum` with TLS, and memcached."""

    def setUp(self):
        super().setUp()
        self.quorum, self.cache = LabTest(), LabTest()
        self.releases = self, self.quorum, self.cache
        for other in self.quorum, self.cache:
            other.setUp()
            self.addCleanup(other.doCleanups)
        self.addCleanup(self.restore_nodes)
        with ThreadPoolExecutor() as threads:
            for installation in (
                threads.submit(self.install),
                threads.submit(self.quorum.install_with_tls, "consistency=quorum", CROWDED),
                threads.submit(self.cache.install, "protocol=memcached"),
            ):
                installation.result()
        for one in self.releases:
            one.start_writer()

    def restore_nodes(self):
        for node in self.lab.nodes.values():
            if not node.runs():
                node.boot()
        self.kubectl("uncordon", *self.lab.nodes)

    def check_releases(self, **options):
        for one in self.releases:
            one.await_pods()
        self.check_loads(**options)

    def check_loads(self, **options):
        self.check_keys(**options)
        self.quorum.check_keys(**options)
        self.cache.check_keys(**options, misses_from=0)  # a server of memcached that restarts is empty

    def recover_quorum_pool(self):
        """The chart's servers do not sync each write, so the operator decides after the loss of all of them."""

        def states():
            return [one["state"] for pool in self.quorum.status()["pools"] for one in pool["backends"]]

        self.quorum.wait(lambda: states() == ["joining"] * 3, "the servers to return")
        self.quorum.output_of(self.quorum.quorate("pool", "recover", "--yes"))

    def pods_on(self, *nodes):
        return [pod for pod in self.lab.pods.copy().values() if pod["spec"].get("nodeName") in nodes]

    def cut_power(self, *nodes):
        for name in nodes:
            self.lab.nodes[name].cut_power()
        for one in self.releases:
            one.allows_restarts = True
        self.wait(lambda: not any(map(is_ready, self.pods_on(*nodes))), "Kubernetes to notice")

    def test_each_node_is_drained_without_an_error_and_then_all_pods_are_deleted(self):
        sidecars = self.start_sidecars()
        self.quorum.start_sidecars()
        for node in self.lab.nodes:
            # The pods of the application stay, because a writer runs in one of them.
            selector = "--pod-selector=app.kubernetes.io/name=quorate"
            self.must_kubectl("drain", node, selector, "--delete-emptydir-data", "--timeout=20m")
            self.check_releases(stopped_proxies=3)
            self.must_kubectl("uncordon", node)
        self.assertEqual(self.pool()["failovers"]["count"], 0)
        self.await_all_well(*PROXIES, *sidecars)

        for one in self.releases:
            one.must_kubectl("delete", "pods", "--selector=app.kubernetes.io/name=quorate", "--wait=false")
        self.recover_quorum_pool()
        self.check_releases(allows_errors=True)

    def test_the_keys_survive_a_power_failure_of_one_node_and_then_of_all(self):
        self.cut_power(self.named("pods")[self.primary()]["spec"]["nodeName"])
        self.check_loads(allows_errors=True)
        self.restore_nodes()
        self.check_releases(allows_errors=True)
        self.assertEqual(self.copies(), [2])

        self.cut_power(*self.lab.nodes)
        self.restore_nodes()
        self.recover_quorum_pool()
        self.check_releases(allows_errors=True)
        self.assertEqual(self.copies(), [2])


if __name__ == "__main__":
    main()
