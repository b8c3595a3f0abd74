"""A part of `make soak ONLY=releases`: `helm upgrade` from the chart of the last release, under load.
QUORATE_BEFORE names the program of that release, and QUORATE_COMMIT_BEFORE its commit."""

import os

from deployment.charts import BUSY_MACHINE, CHART, NO_PAUSES, ChartTest
from deployment.nodes import Image
from harness import SOURCE, main


class Upgrade(ChartTest):
    def install_last_release(self, values):
        old, commit = self.path("before"), os.environ["QUORATE_COMMIT_BEFORE"]
        os.mkdir(old)
        self.must("git", "-C", SOURCE, "archive", "-o", f"{old}/chart.tar", commit, "conf/kubernetes/chart")
        self.must("tar", "-C", old, "-xf", f"{old}/chart.tar")
        context = self.must(f"{SOURCE}/conf/container/image", os.environ["QUORATE_BEFORE"], old).strip()
        new = self.nodes.images["quorate"]
        self.nodes.images["before"] = Image(f"{context}/root", new.entrypoint, new.arguments, new.env)
        values = f"{NO_PAUSES},{BUSY_MACHINE},image.repository=before,{values}"
        self.must_helm("install", "quorate", f"{old}/conf/kubernetes/chart", "--set", values)
        self.await_pods()

    def test_old_agents_drain_their_servers_also_when_all_proxies_are_new(self):
        self.start_kubernetes()
        self.install_last_release("shards=1")
        self.start_writer()

        def roll_servers_from(number):
            strategy = {"rollingUpdate": {"partition": number}}
            self.api.patch("statefulsets/quorate-shard-0", {"spec": {"updateStrategy": strategy}})

        def proxies_are_new():
            pods = [self.nodes.pods[f"quorate-{number}"] for number in range(3)]
            return all(one.is_ready and one.spec["containers"][0]["image"].startswith("quorate") for one in pods)

        roll_servers_from(1)  # one server is new at once, and the other one waits
        self.must_helm("upgrade", "quorate", CHART, "--reuse-values", "--set", "image.repository=quorate")
        self.wait(proxies_are_new, "new proxies")
        self.assertEqual(self.status()["cluster"]["known_cluster_version"], 3)
        self.check_keys(allows_errors=True)  # a proxy that stops closes its connections
        roll_servers_from(0)
        self.await_pods()
        self.check_keys()

        self.upgrade("shards=1,servers.podAnnotations.restart=once")
        self.wait(lambda: self.status()["cluster"]["cluster_version"] > 3, "the cluster version to rise")
        self.check_keys(allows_errors=True)
        self.assertEqual(self.pool()["failovers"]["count"], 0)
        self.assertNotIn("the server stops, although", "".join(map(self.nodes.log, os.listdir(self.path("logs")))))


if __name__ == "__main__":
    main()
