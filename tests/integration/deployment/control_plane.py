"""A real control plane of Kubernetes: etcd, the API server, and on request the controllers and the
scheduler. All objects of a case are in one namespace, which warns of pods that are not "restricted"."""

import copy
import http.client
import json
import ssl
import threading
import time

from harness import HOST, free_port, kubernetes_program, listens, wait_until

NAMESPACE = "test"
GROUPS = {
    "statefulsets": "apps/v1",
    "deployments": "apps/v1",
    "jobs": "batch/v1",
    "cronjobs": "batch/v1",
    "poddisruptionbudgets": "policy/v1",
    "networkpolicies": "networking.k8s.io/v1",
    "certificates": "cert-manager.io/v1",
}
CUSTOM_KINDS = {
    "Certificate": "cert-manager.io",
    "Issuer": "cert-manager.io",
    "ServiceMonitor": "monitoring.coreos.com",
    "PrometheusRule": "monitoring.coreos.com",
}
WITHOUT_NAMESPACE = ("namespaces", "nodes", "persistentvolumes", "customresourcedefinitions")


def has_labels(one, labels):
    return labels.items() <= one["metadata"].get("labels", {}).items()


class ControlPlane:
    def __init__(self, test, host=HOST):
        self.test, self.host, self.port = test, host, free_port()
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self.tls.check_hostname, self.tls.verify_mode = False, ssl.CERT_NONE
        store, peers = f"http://{HOST}:{free_port()}", f"http://{HOST}:{free_port()}"
        self.start(
            "etcd",
            "--data-dir",
            test.path("etcd"),
            "--unsafe-no-fsync",
            "--listen-client-urls",
            store,
            "--advertise-client-urls",
            store,
            "--listen-peer-urls",
            peers,
            "--initial-advertise-peer-urls",
            peers,
            f"--initial-cluster=default={peers}",
        )
        key = test.write("key", test.must("openssl", "ecparam", "-name", "prime256v1", "-genkey", "-noout"))
        self.server = self.start(
            "kube-apiserver",
            "--etcd-servers",
            store,
            "--cert-dir",
            test.path("certs"),
            f"--bind-address={host}",
            f"--advertise-address={host}",
            f"--secure-port={self.port}",
            "--endpoint-reconciler-type=none",
            "--service-cluster-ip-range=10.0.0.0/24",
            "--service-account-issuer=test",
            "--service-account-key-file",
            key,
            "--service-account-signing-key-file",
            key,
            "--kubelet-preferred-address-types=InternalIP",
            *(["--disable-admission-plugins=ServiceAccount"] if host == HOST else []),  # a controller makes those
            "--token-auth-file",
            test.write("tokens", "token,test,1,system:masters\n"),
        )
        wait_until(self.is_ready, "the API server", 300)
        self.use(NAMESPACE, "kubeconfig")
        for kind, group in CUSTOM_KINDS.items():
            self.define(kind, group)

    def use(self, namespace, name):
        """`name` is for the kubeconfig."""
        self.namespace = namespace
        cluster = {"server": f"https://{self.host}:{self.port}", "insecure-skip-tls-verify": True}
        config = {
            "apiVersion": "v1",
            "kind": "Config",
            "current-context": "test",
            "clusters": [{"name": "test", "cluster": cluster}],
            "users": [{"name": "test", "user": {"token": "token"}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test", "namespace": namespace}}],
        }
        self.kubeconfig = self.test.write(name, json.dumps(config))
        if namespace:
            labels = {"pod-security.kubernetes.io/warn": "restricted"}
            self.create({"kind": "Namespace", "metadata": {"name": namespace, "labels": labels}})

    def in_namespace(self, namespace):
        """Returns a client for a new namespace. With None, the client reads all namespaces."""
        other = copy.copy(self)
        other.use(namespace, f"kubeconfig-{namespace}")
        return other

    def url_of(self, path, version=None):
        """`path` is like "pods" or "pods/NAME/status"."""
        plural = path.split("/")[0]
        version = version or GROUPS.get(plural, "v1")
        space = f"namespaces/{self.namespace}/" if self.namespace and plural not in WITHOUT_NAMESPACE else ""
        return f"/{'api' if version == 'v1' else 'apis'}/{version}/{space}{path}"

    def start(self, program, *options):
        return self.test.spawn(
            [kubernetes_program(program), *options], self.test.path(f"{program}.log"), env={"GOGC": "400"}
        )

    def is_ready(self):
        time.sleep(0.3)
        self.test.assertTrue(self.server.runs(), self.server.log()[-2000:])
        return listens(f"{self.host}:{self.port}") and self.ask("GET", "/readyz")[0] == 200

    def define(self, kind, group):
        """The schemas of these kinds are not at hand, so the API server checks only their metadata."""
        schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
        self.create(
            {
                "apiVersion": "apiextensions.k8s.io/v1",
                "kind": "CustomResourceDefinition",
                "metadata": {"name": f"{kind.lower()}s.{group}"},
                "spec": {
                    "group": group,
                    "scope": "Namespaced",
                    "names": {"kind": kind, "plural": f"{kind.lower()}s"},
                    "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}],
                },
            }
        )

    def start_controllers(self):
        common = ["--kubeconfig", self.kubeconfig, "--leader-elect=false", "--secure-port=0"]
        self.start("kube-controller-manager", *common, f"--flex-volume-plugin-dir={self.test.path('volume-plugins')}")
        # The scheduler can miss that a claim was bound, and would try its pod again only after five minutes.
        self.start("kube-scheduler", *common, "--pod-max-in-unschedulable-pods-duration=1s")

    def open(self, method, url, body=None):
        connection = http.client.HTTPSConnection(self.host, self.port, context=self.tls)
        connection.request(
            method,
            url,
            body and json.dumps(body),
            {
                "Authorization": "Bearer token",
                "Connection": "close",
                "Content-Type": "application/merge-patch+json" if method == "PATCH" else "application/json",
            },
        )
        return connection.getresponse()

    def ask(self, method, url, body=None):
        """Returns the status code, the body and the warnings."""
        with self.open(method, url, body) as reply:
            return reply.status, reply.read().decode(), reply.getheader("Warning", "")

    def get(self, path):
        return json.loads(self.ask("GET", self.url_of(path))[1])

    def create(self, one, query=""):
        """Returns the warnings."""
        one = {"apiVersion": "v1", **one}
        url = self.url_of(one["kind"].lower().replace("policy", "policie") + "s", one["apiVersion"])
        code, body, warnings = self.ask("POST", f"{url}?fieldValidation=Strict&{query}", one)
        self.test.assertEqual(code, 201, body)
        return warnings

    def patch(self, path, changes):
        self.ask("PATCH", self.url_of(path), changes)

    def delete(self, path, **options):
        self.ask("DELETE", self.url_of(path), options or None)

    def evict(self, pod):
        """Does what `kubectl drain` does. Returns False if a disruption budget forbids it."""
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}}
        return self.ask("POST", self.url_of(f"pods/{pod}/eviction"), eviction)[0] == 201

    def watch(self, plural, on_added=None):
        """Returns {uid: object}, which a thread keeps current."""
        objects = {}

        def follow():
            try:
                with self.open(
                    "GET", self.url_of(plural) + "?watch=1&resourceVersion=0&timeoutSeconds=86400"
                ) as events:
                    for event in map(json.loads, events):
                        uid = event["object"]["metadata"]["uid"]
                        objects[uid] = event["object"]
                        if event["type"] == "DELETED":
                            del objects[uid]
                        elif event["type"] == "ADDED" and on_added:
                            on_added(event["object"])
            except (OSError, http.client.HTTPException):
                pass  # the test has ended the API server

        threading.Thread(target=follow, daemon=True).start()
        return objects
