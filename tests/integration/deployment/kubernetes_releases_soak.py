"""A part of `make soak ONLY=releases`: `helm upgrade` from the chart of the last release, under load.
QUORATE_BEFORE names the program of that release, and QUORATE_COMMIT_BEFORE its commit."""

import base64
import os
import re

from deployment.charts import BUSY_MACHINE, CHART, NO_PAUSES, ChartTest
from deployment.nodes import Image
from deployment.packages import read
from harness import SOURCE, main

OLD_KEYS = "secret", "observer-secret", "server-password", "mac-key"


class Upgrade(ChartTest):
    def install_last_release(self, values):
        old, commit = self.path("before"), os.environ["QUORATE_COMMIT_BEFORE"]
        os.mkdir(old)
        self.must("git", "-C", SOURCE, "archive", "-o", f"{old}/chart.tar", commit, "conf/kubernetes")
        self.must("tar", "-C", old, "-xf", f"{old}/chart.tar")
        context = self.must(f"{SOURCE}/conf/container/image", os.environ["QUORATE_BEFORE"], old).strip()
        new = self.nodes.images["quorate"]
        self.nodes.images["before"] = Image(f"{context}/root", new.entrypoint, new.arguments, new.env)
        values = f"{NO_PAUSES},{BUSY_MACHINE},image.repository=before,{values}"
        self.must_helm("install", "quorate", f"{old}/conf/kubernetes/chart", "--set", values)
        self.await_pods()

    def check_old_files(self):
        """A container of the last release may restart during the upgrade, and then reads the new ConfigMap."""
        for name in "quorate", "quorate-sidecar":
            text = self.api.get(f"configmaps/{name}")["data"]["quorate.toml"]
            paths = set(re.findall(r"/run/secrets/([\w./-]+)", text))
            self.assertLessEqual(paths, {f"quorate/{one}" for one in (*OLD_KEYS, "password")})
            text = re.sub(r"\$\{file:(.*?)\}", r"\1", text)
            self.must(os.environ["QUORATE_BEFORE"], "check", self.write("old.toml", text), env={"POD": "quorate-0"})

    def test_old_agents_drain_their_servers_also_when_all_proxies_are_new(self):
        self.start_kubernetes()
        self.check_upgrade("shards=1")

    def test_an_own_secret_needs_no_new_key(self):
        self.start_kubernetes()
        keys = {key: base64.b64encode(os.urandom(32)).decode() for key in OLD_KEYS}
        self.api.create({"kind": "Secret", "metadata": {"name": "quorate-cluster"}, "stringData": keys})
        self.check_upgrade("shards=1,auth.existingClusterSecret=quorate-cluster")

    def check_upgrade(self, values):
        self.install_last_release(values)
        self.start_writer()
        # The last release's manifest, with the new program, so that the cluster version can rise.
        sidecars = self.start_sidecars(read(self.path("before"), "conf/kubernetes/sidecar.yaml"))

        def roll_servers_from(number):
            strategy = {"rollingUpdate": {"partition": number}}
            self.api.patch("statefulsets/quorate-shard-0", {"spec": {"updateStrategy": strategy}})

        def proxies_are_new():
            pods = [self.nodes.pods[f"quorate-{number}"] for number in range(3)]
            return all(one.is_ready and one.spec["containers"][0]["image"].startswith("quorate") for one in pods)

        roll_servers_from(1)  # one server is new at once, and the other one waits
        self.must_helm("upgrade", "quorate", CHART, "--reuse-values", "--set", "image.repository=quorate")
        self.check_old_files()
        self.wait(proxies_are_new, "new proxies")
        self.assertEqual(self.status()["cluster"]["known_cluster_version"], 3)
        self.check_keys(allows_errors=True)  # a proxy that stops closes its connections
        roll_servers_from(0)
        self.await_pods()
        self.check_keys()

        self.upgrade("shards=1,servers.podAnnotations.restart=once")
        self.wait(lambda: self.status()["cluster"]["cluster_version"] > 3, "the cluster version to rise")
        self.check_keys(allows_errors=True)
        self.check_sidecars(sidecars)
        self.assertEqual(self.pool()["failovers"]["count"], 0)
        self.assertNotIn("the server stops, although", "".join(map(self.nodes.log, os.listdir(self.path("logs")))))


if __name__ == "__main__":
    main()
