"""ChartTest runs the real Helm on the chart, and needs no cluster."""

import os

import yaml

from deployment.packages import PackageTest
from harness import SOURCE, kubernetes_program, run

FOLDER = os.path.join(SOURCE, "conf", "kubernetes")
CHART = os.path.join(FOLDER, "chart")
LOGIN_KEYS = "server-password", "sidecar-user", "sidecar-password"


def manifests(text):
    return [one for one in yaml.load_all(text, yaml.CSafeLoader) if one]


class ChartTest(PackageTest):
    kubeconfig = os.devnull

    def client_env(self):
        return {"HOME": self.folder, "KUBECONFIG": self.kubeconfig, "GOGC": "400"}

    def helm(self, *words):
        return run(kubernetes_program("helm"), *words, timeout=1300, env=self.client_env())
