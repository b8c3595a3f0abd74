"""The values that users know from other charts, and the number of shards. Helm reads a real API server, but no pod runs."""

from deployment.charts import CHART, manifests
from deployment.control_plane import NAMESPACE, ControlPlane
from deployment.packages import PackageTest
from harness import HOST, QUORATE, kubernetes_program, main, run, slow
from harness.shards import ShardsTest

EXTRAS = (
    "{0}.sidecars[0].name=exporter,{0}.sidecars[0].image=exporter,{0}.extraVolumes[0].name=more,"
    "{0}.extraVolumes[0].emptyDir.medium=Memory,{0}.extraVolumeMounts[0].name=more,{0}.extraVolumeMounts[0].mountPath=/more"
)
OUTSIDE = "service.type=LoadBalancer,service.nodePort=30379,service.loadBalancerSourceRanges={10.20.0.0/16}"


def pod_of(one):
    """Returns the pod or the pod template of an object, or None."""
    return one if one["kind"] == "Pod" else one.get("spec", {}).get("template")


class ValuesTest(PackageTest):
    def helm(self, *words):
        environment = {"HOME": self.folder, "KUBECONFIG": self.path("kubeconfig")}
        return run(kubernetes_program("helm"), *words, "--namespace", NAMESPACE, timeout=300, env=environment)

    def must_helm(self, *words):
        done = self.helm(*words)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def render(self, values, kind=None):
        objects = manifests(self.must_helm("template", "shop", CHART, "--set", values))
        return [one for one in objects if kind in (None, one["kind"])]


class Rendered(ValuesTest):
    @slow
    def test_only_a_number_of_shards_lets_the_jobs_remove_one(self):
        for values, shard_count, are_kept in ("shards=null", 1, True), ("shards=1", 1, False), ("shards=2", 2, False):
            self.assertEqual(len(self.render(values, "StatefulSet")), 1 + shard_count)
            jobs = self.render(values, "Job")
            self.assertEqual(["--keep-shards" in str(job) for job in jobs], [are_kept] * 2)
            # Of two objects with one name, Argo CD keeps only the last.
            self.assertEqual(len({job["metadata"]["name"] for job in jobs}), 2)

    @slow
    def test_values_that_cannot_work_are_refused(self):
        for values, reason in {
            "upgrade.preUpgradeHook=false": "needs the value shards",
            "service.nodePort=30379": "NodePort or LoadBalancer",
            "service.type=NodePort,service.loadBalancerSourceRanges={10.0.0.0/8}": "needs service.type=LoadBalancer",
            "fullnameOverride=a.b": "no dot",
            "servers.maxMemoryMiB=3072": "must be above",
            "servers.maxMemoryMiB=1600,servers.resources.limits.memory=1.5Gi": "must be above",
        }.items():
            self.assertIn(reason, self.helm("template", CHART, "--set", values).stderr)

    @slow
    def test_the_name_the_labels_and_the_account_reach_every_object(self):
        objects = self.render(
            r"fullnameOverride=cache,commonLabels.team=shop,commonLabels.app\.kubernetes\.io/name=other,"
            "serviceAccount.name=own,tls.enabled=true,metrics.serviceMonitor.enabled=true"
        )
        self.assertNotIn("shop-quorate", str(objects))
        pods = list(filter(None, map(pod_of, objects)))
        self.assertEqual({pod["spec"]["serviceAccountName"] for pod in pods}, {"own"})
        for one in objects + pods:
            self.assertLessEqual(
                {"team": "shop", "app.kubernetes.io/name": "quorate"}.items(), one["metadata"]["labels"].items()
            )

    @slow
    def test_the_networks_of_a_load_balancer_pass_the_network_policy(self):
        (service,) = (one["spec"] for one in self.render(OUTSIDE, "Service") if "clusterIP" not in one["spec"])
        self.assertEqual((service["ports"][0]["nodePort"], service["externalTrafficPolicy"]), (30379, "Local"))
        self.assertEqual(service["loadBalancerSourceRanges"], ["10.20.0.0/16"])
        rules = [rule for one in self.render(OUTSIDE, "NetworkPolicy") for rule in one["spec"]["ingress"]]
        (allowed,) = (rule for rule in rules if {"ipBlock": {"cidr": "10.20.0.0/16"}} in rule["from"])
        self.assertEqual(allowed["ports"], [{"port": 6379}])


class Installed(ValuesTest):
    def upgrade(self, *values):
        self.must_helm(
            "upgrade", "--install", "shop", CHART, "--no-hooks", "--reset-values", *(f"--set={one}" for one in values)
        )

    def pods(self):
        return {
            one["metadata"]["name"]: pod_of({"kind": "", **one})["spec"]
            for one in self.api.get("statefulsets")["items"]
        }

    @slow
    def test_a_release_keeps_its_shards_and_its_name_and_takes_the_usual_values(self):
        self.api = ControlPlane(self)
        self.upgrade("shards=3")
        self.upgrade("proxies.workers=1")
        self.assertEqual(len(self.pods()), 1 + 3)
        self.upgrade("shards=2")
        self.upgrade(EXTRAS.format("proxies"), EXTRAS.format("servers"), OUTSIDE, "serviceAccount.create=true")
        self.assertEqual(len(self.pods()), 1 + 2)
        for pod in self.pods().values():
            self.assertEqual((pod["containers"][-1]["name"], pod["volumes"][-1]["name"]), ("exporter", "more"))
            self.assertEqual(pod.get("initContainers", pod["containers"])[0]["volumeMounts"][-1]["mountPath"], "/more")
            self.assertTrue(self.api.get(f"serviceaccounts/{pod['serviceAccountName']}"))
        done = self.helm("upgrade", "shop", CHART, "--no-hooks", "--set", "fullnameOverride=cache")
        self.assertIn("set fullnameOverride=shop-quorate", done.stderr)

    @slow
    def test_a_removed_replica_does_not_return_with_its_volume(self):
        self.api = ControlPlane(self)
        self.upgrade("replicasPerShard=1")
        spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
        for number in range(3):
            metadata = {"name": f"data-shop-quorate-shard-0-{number}"}
            self.api.create({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec})
        self.upgrade("replicasPerShard=1")
        done = self.helm("upgrade", "shop", CHART, "--no-hooks", "--set", "replicasPerShard=2")
        self.assertIn("kubectl delete pvc data-shop-quorate-shard-0-2 -n", done.stderr)

    @slow
    def test_the_first_job_uses_a_new_account_only_when_it_exists(self):
        def accounts():
            text = self.must_helm(
                "template", "shop", CHART, "--dry-run=server", "--is-upgrade", "--set=serviceAccount.create=true"
            )
            return [pod_of(one)["spec"].get("serviceAccountName") for one in manifests(text) if one["kind"] == "Job"]

        self.api = ControlPlane(self)
        self.assertEqual(accounts(), [None, "shop-quorate"])
        self.upgrade("serviceAccount.create=true")
        self.assertEqual(accounts(), ["shop-quorate"] * 2)


class Jobs(ShardsTest):
    def test_a_job_that_has_only_the_default_removes_no_shard(self):
        shards = self.shard_servers(2)
        (member,) = self.found_with_shards(shards)
        pool = {"consistency": "all", "backends": [[server.address for server in shards[0]]]}
        job = self.member("job", pool, role="observer", session=False, join=[member.peer])
        for when in ["--before"], []:
            done = run(QUORATE, "kubernetes", "apply", job.config, "--keep-shards", *when, env=self.env)
            self.assertEqual(done.returncode, 1)
            self.assertIn("To keep them, set shards=2", done.stderr)
        self.assertEqual(len(self.shards(member)), 2)
        self.ok(run(QUORATE, "kubernetes", "apply", job.config, "--before", env=self.env))
        self.assertEqual(len(self.shards(member)), 1)

    @slow
    def test_a_job_knows_the_voters_by_their_pods_names_when_they_advertise_their_ip(self):
        self.preload("fake_dns", FAKE_DNS_FILE=self.write("hosts", HOST))
        pool = {"backends": [self.redis().address]}
        members = self.found("abcde", pool)
        ports = [member.peer.split(":")[1] for member in members]
        for pods, code, voters in ("abcde", 0, "abcde"), ("xyz", 1, "abcde"), ("abc", 0, "abc"):
            join = [f"{pod}.peers.invalid:{port}" for pod, port in zip(pods, ports)]
            job = self.member("job", pool, role="observer", session=False, join=join)
            done = run(QUORATE, "kubernetes", "apply", job.config, "--before", env=self.env)
            self.assertEqual(done.returncode, code, done.stderr)
            self.wait_for_voters(members, list(voters))


if __name__ == "__main__":
    main()
