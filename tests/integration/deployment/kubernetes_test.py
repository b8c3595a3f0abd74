"""The chart and the manifests of conf/kubernetes, without pods. The files kubernetes_*soak.py run them."""

import base64
import os
import re

import yaml

from deployment.charts import CHART, FOLDER, LOGIN_KEYS, ChartTest, manifests
from deployment.control_plane import NAMESPACE, ControlPlane, has_labels
from deployment.packages import read
from harness import QUORATE, SOURCE, main, slow
from harness.certificates import Authority

SCHEDULING = (
    "{0}.tolerations[0].operator=Exists,{0}.nodeSelector.disk=fast,{0}.persistence.storageClass=fast,"
    "{0}.affinity.nodeAffinity.preferredDuringSchedulingIgnoredDuringExecution[0].weight=1,"
    "{0}.podLabels.team=shop,{0}.resources.limits.cpu=2"
)
VARIANTS = [
    "shards=1,consistency=none,auth.enabled=false,servers.persistence.enabled=false,networkPolicy.enabled=false",
    "consistency=async,replicasPerShard=2,proxies.count=5,pool.rule[0].prefix=a:,pool.rule[0].consistency=all",
    "consistency=quorum,quorumServers=5,pool.sweep_rate=5000000,auth.existingSecret=a,auth.existingClusterSecret=b",
    "sidecar.credentials={shop,observer_secret}",
    "consistency=byzantine,tls.enabled=true,tls.certManager.issuerRef.name=company,service.sentinel=true",
    "protocol=memcached,auth.enabled=true,tls.enabled=true,upgrade.allowKeyLoss=true",
    "existingServers.backends[0]={a:6379,b:6379},existingServers.passwordSecret=a,existingServers.caSecret=b",
    "upgrade.hasOldAgents=true,tls.enabled=true,auth.existingAgentSecret=c",
    f"{SCHEDULING.format('proxies')},{SCHEDULING.format('servers')},imagePullSecrets[0].name=registry,"
    "metrics.serviceMonitor.enabled=true,metrics.prometheusRule.enabled=true,metrics.prometheusRule.labels.a=b",
]


class Manifests(ChartTest):
    def render(self, values):
        done = self.helm("template", "shop", CHART, "--namespace", NAMESPACE, "--set", values)
        self.assertEqual(done.returncode, 0, done.stderr)
        return manifests(done.stdout)

    def test_the_manifests_have_this_version_and_the_chart_has_a_copy_of_the_alert_rules(self):
        for name in ("cluster.yaml", "sidecar.yaml"):
            self.assertEqual(re.findall(r"image: quorate:(.*)", read(FOLDER, name)), [self.version()])
        self.assertEqual(yaml.safe_load(read(CHART, "Chart.yaml"))["appVersion"], self.version())
        self.assertEqual(read(CHART, "files/alerts.yml"), read(SOURCE, "conf/prometheus/alerts.yml"))

    @slow
    def test_wrong_values_are_refused(self):
        for values, word in {
            "shard=3": "shard",
            "proxies.count=2": "count",
            "pool.discovery=sentinel": "discovery",
            "protocol=memcached,consistency=all": "none or async",
            "protocol=memcached,service.sentinel=true": "needs protocol=redis",
            "existingServers.backends={a:1,b:1}": "a list for each shard",
        }.items():
            self.assertRegex(self.helm("template", CHART, "--set", values).stderr, f"(?s)Error.*{word}")

    @slow
    def test_only_servers_whose_threshold_the_pool_follows_get_a_lower_one(self):
        for values, is_lowered in {"shards=1": True, "consistency=async": False, "pool.busy_timeout=9s": False}.items():
            self.assertEqual("lua-time-limit 2500" in str(self.render(values)), is_lowered, values)

    @slow
    def test_the_proxies_of_a_quorum_pool_advertise_their_ip_and_tls_clients_still_get_a_name(self):
        ip, name = "${env:POD_IP}:7400", "${env:POD}.shop-quorate-peers.test.svc.cluster.local:6379"
        for values, expected in {
            "consistency=all": [],
            "consistency=quorum": [ip],
            "consistency=quorum,tls.enabled=true,service.sentinel=true": [ip, name],
        }.items():
            files = [one.get("data", {}) for one in self.render(values)]
            text = "".join(text for data in files for text in data.values())
            self.assertEqual(re.findall('advertise = "(.*)"', text), expected, values)

    @slow
    def test_only_proxies_and_jobs_have_the_secret_and_only_agents_that_drain_have_a_token(self):
        def secrets_in(part):
            """Yields the keys of Secrets that a part of a manifest names, or the name of a whole Secret."""
            if isinstance(part, dict) and (source := part.get("secret") or part.get("secretKeyRef")):
                keys = [one["key"] for one in source.get("items", [source]) if "key" in one]
                yield from keys or [(source.get("secretName") or source["name"]).removeprefix("shop-quorate-")]
            elif isinstance(part, (dict, list)):
                for one in part.values() if isinstance(part, dict) else part:
                    yield from secrets_in(one)

        def held(values):
            found = {}
            for one in self.render(values):
                pod = one.get("spec", {}).get("template", one).get("spec", {})
                for container in pod.get("initContainers", []) + pod.get("containers", []):
                    mounted = {mount["name"] for mount in container.get("volumeMounts", [])}
                    volumes = [volume for volume in pod.get("volumes", []) if volume["name"] in mounted]
                    found[container["name"]] = set(secrets_in([container, volumes]))
            return found

        logins = {one + key for one in ("", "second-") for key in LOGIN_KEYS}
        for values, expected in {
            "shards=1": {"redis": {"server-password"}, "agent": {*logins, "token"}, "write": {"password"}},
            "tls.enabled=true": {"agent": {*logins, "token", "server-tls"}, "write": {"password", "ca.crt"}},
            "protocol=memcached": {"memcached": set(), "agent": {"token"}, "servers": set()},
            "consistency=byzantine": {"redis": {"server-password"}, "agent": logins},
        }.items():
            found = held(values)
            self.assertEqual({name: found[name] for name in expected}, expected, values)
            self.assertEqual({name for name in found if found[name] & {"secret", "cluster"}}, {"quorate", "apply"})
            self.assertFalse(found["apply"] & {"cluster", "password", "token"})

    @slow
    def test_a_credential_restarts_no_pod_and_only_an_own_secret_keeps_the_ways_of_the_last_release(self):
        def named(values):
            return {(one["kind"], one["metadata"]["name"]): one for one in self.render(values)}

        plain, more = named("shards=1"), named("shards=1,sidecar.credentials={a,observer_secret}")
        self.assertEqual(*([one for one in all.values() if one["kind"] == "StatefulSet"] for all in (plain, more)))
        for objects, expected in (
            (plain, ["[observer.application]"]),
            (more, ["observer_secret", "[observer.a]"]),
            (named("auth.existingClusterSecret=a"), ["max_cluster_version", "observer_secret"]),
            (
                named("auth.existingClusterSecret=a,upgrade.hasOldAgents=false,sidecar.credentials={b}"),
                ["[observer.b]"],
            ),
        ):
            text = objects["ConfigMap", "shop-quorate"]["data"]["proxy.toml"]
            self.assertEqual(re.findall(r"(?m)^(?:\[observer\S+|observer_secret|max_cluster_version)", text), expected)

    @slow
    def test_the_api_server_and_the_program_accept_each_variant(self):
        api = ControlPlane(self)
        certificate = Authority(self.folder).issue(
            names=[f"shop-quorate-{one}" for one in (0, "job", "agent", "sidecar")]
        )
        files = {
            "tls.crt": certificate.certificate,
            "tls.key": certificate.key,
            "ca.crt": certificate.ca,
            "server-ca.crt": certificate.ca,
        }
        for name in "observer-secret", "server-password", "password", "mac-key", "agent-token":
            files[name] = self.write(name, base64.b64encode(os.urandom(32)).decode())
        for name in "sidecar-user", "sidecar-password":
            files[name] = self.write(name, name)
        for name in (
            one + key for one in ("", "second-") for key in ("secret", "observer.shop", "observer.application")
        ):
            files[name] = self.write(name, base64.b64encode(os.urandom(32)).decode())
        for one in {str(one): one for values in VARIANTS for one in self.render(values)}.values():
            self.assertEqual(api.create(one, "dryRun=All"), "")
            for text in (text for name, text in one.get("data", {}).items() if name.endswith(".toml")):
                text = re.sub(r"/run/secrets/\w+/([\w.-]+)", lambda found: files[found[1]], text)
                self.must(
                    QUORATE,
                    "check",
                    self.write("quorate.toml", text),
                    env={"POD": "shop-quorate-0", "POD_IP": "10.0.0.1"},
                )
        for one in manifests(read(FOLDER, "cluster.yaml")) + manifests(read(FOLDER, "sidecar.yaml")):
            self.assertNotIn('"quorate', api.create(one, "dryRun=All"))
        with self.assertRaisesRegex(AssertionError, "unknown field"):
            api.create(*manifests(read(FOLDER, "sidecar.yaml").replace("restartPolicy", "restartPolice")))

    @slow
    def test_the_values_for_scheduling_and_monitoring_reach_their_objects(self):
        objects = self.render(VARIANTS[-1])

        def specs(kind, labels=None):
            return [one["spec"] for one in objects if one["kind"] == kind and has_labels(one, labels or {})]

        for spec in specs("StatefulSet"):
            self.assertLess(
                {"tolerations", "nodeSelector", "affinity", "imagePullSecrets"}, set(spec["template"]["spec"])
            )
            self.assertEqual(spec["volumeClaimTemplates"][0]["spec"]["storageClassName"], "fast")
        (monitor,) = specs("ServiceMonitor")
        (service,) = specs("Service", monitor["selector"]["matchLabels"])
        self.assertIn({"name": monitor["endpoints"][0]["port"], "port": 9180}, service["ports"])
        self.assertEqual(specs("PrometheusRule"), manifests(read(CHART, "files/alerts.yml")))


if __name__ == "__main__":
    main()
