"""`make soak ONLY=helm-releases`: `helm upgrade` from the chart of the last release in lab.py, under load.
QUORATE_BEFORE names the program of that release, and QUORATE_COMMIT_BEFORE its commit."""

import base64
import os
import re

from deployment.charts import CHART
from deployment.lab import is_ready
from deployment.lab_cases import PROXIES, ROLL, LabTest
from deployment.machine import quorate_image
from deployment.packages import read
from harness import SOURCE, main

OLD_KEYS = "secret", "observer-secret", "server-password", "mac-key"


class Upgrade(LabTest):
    def install_last_release(self, *values):
        old, commit = self.path("before"), os.environ["QUORATE_COMMIT_BEFORE"]
        os.mkdir(old)
        self.must("git", "-C", SOURCE, "archive", "-o", f"{old}/chart.tar", commit, "conf/kubernetes")
        self.must("tar", "-C", old, "-xf", f"{old}/chart.tar")
        self.lab.load(quorate_image(self, "quorate:before", os.environ["QUORATE_BEFORE"]))
        self.install("image.tag=before", *values, chart=f"{old}/conf/kubernetes/chart")

    def check_old_files(self):
        """A container of the last release may restart during the upgrade, and then reads the new ConfigMap."""
        for name in "quorate", "quorate-sidecar":
            text = self.api.get(f"configmaps/{name}")["data"]["quorate.toml"]
            paths = set(re.findall(r"/run/secrets/([\w./-]+)", text))
            self.assertLessEqual(paths, {f"quorate/{one}" for one in (*OLD_KEYS, "password")})
            text = re.sub(r"\$\{file:(.*?)\}", r"\1", text)
            self.must(os.environ["QUORATE_BEFORE"], "check", self.write("old.toml", text), env={"POD": "quorate-0"})

    def test_an_upgrade_with_the_default_values_removes_no_shard(self):
        def shards():
            return [shard["name"] for shard in self.pool()["shards"]]

        self.install_last_release()
        self.start_writer()
        before = shards()
        self.assertEqual(len(before), 2)
        for _ in range(2):  # the second upgrade raises the cluster version
            self.must_helm("upgrade", "quorate", CHART, "--reset-values")
            self.await_pods()
            self.check_keys(stopped_proxies=3)
            self.assertEqual((shards(), self.copies()), (before, [2, 2]))
        self.check_end()

    def test_a_quorum_pool_keeps_its_keys(self):
        self.install_last_release("consistency=quorum")
        self.start_writer()
        self.must_helm("upgrade", "quorate", CHART, "--reuse-values", "--set", f"image.tag={self.version()}")
        self.await_pods()
        self.check_keys(stopped_proxies=3)
        self.wait(lambda: self.status()["cluster"]["cluster_version"] > 3, "the cluster version to rise")

    def test_old_agents_drain_their_servers_also_when_all_proxies_are_new(self):
        self.check_upgrade("shards=1")

    def test_an_own_secret_needs_no_new_key(self):
        self.put_secret("quorate-cluster", {key: base64.b64encode(os.urandom(32)).decode() for key in OLD_KEYS})
        self.check_upgrade("shards=1,auth.existingClusterSecret=quorate-cluster")

    def check_upgrade(self, values):
        self.install_last_release(values)
        self.start_writer()
        # The last release's manifest, with the new program, so that the cluster version can rise.
        text = read(self.path("before"), "conf/kubernetes/sidecar.yaml")
        sidecars = self.start_sidecars(re.sub("image: quorate:.*", f"image: quorate:{self.version()}", text))

        def roll_servers_from(number):
            strategy = {"rollingUpdate": {"partition": number}}
            self.api.patch("statefulsets/quorate-shard-0", {"spec": {"updateStrategy": strategy}})

        def proxies_are_new():
            pods = map(self.named("pods").get, PROXIES)
            return all(one and is_ready(one) and "before" not in one["spec"]["containers"][0]["image"] for one in pods)

        roll_servers_from(1)  # one server is new at once, and the other one waits
        self.must_helm("upgrade", "quorate", CHART, "--reuse-values", "--set", f"image.tag={self.version()}")
        self.check_old_files()
        self.wait(proxies_are_new, "new proxies")
        self.assertEqual(self.status()["cluster"]["known_cluster_version"], 3)
        self.check_keys(stopped_proxies=3)
        roll_servers_from(0)
        self.await_pods()
        self.check_keys()

        self.upgrade(ROLL)
        self.check_keys(stopped_proxies=3)
        self.check_end()
        self.await_all_well(*sidecars)

    def check_end(self):
        self.wait(lambda: self.status()["cluster"]["cluster_version"] > 3, "the cluster version to rise")
        self.assertEqual(self.pool()["failovers"]["count"], 0)
        self.assertNotIn("the server stops, although", self.log())


if __name__ == "__main__":
    main()
