"""The manifests of conf/kubernetes: a real API server accepts them, and their configurations work.
No kubelet runs: the pods are the image's files in jails, each with its own loopback address."""

import os
import re
import shutil
import time

import yaml

from harness import HOST, QUORATE, free_port, kubernetes_program, main, run, slow, wait_until
from jail import USER, jailed
from packages import SOURCE, PackageTest, read

FOLDER = os.path.join(SOURCE, "conf", "kubernetes")


def manifest(text, kind):
    return next(one for one in yaml.safe_load_all(text) if one and one["kind"] == kind)


class Manifests(PackageTest):
    def chart(self, *options):
        return self.must(kubernetes_program("helm"), "template", "quorate", f"{FOLDER}/chart", *options)

    def api_server(self):
        """Returns post(path, object), which returns the status code and the reply with its headers."""
        store, peers, port = f"http://{HOST}:{free_port()}", f"http://{HOST}:{free_port()}", free_port()
        self.spawn([kubernetes_program("etcd"), "--data-dir", self.path("etcd"), "--unsafe-no-fsync",
                    "--listen-client-urls", store, "--advertise-client-urls", store, "--listen-peer-urls", peers,
                    "--initial-advertise-peer-urls", peers, f"--initial-cluster=default={peers}"],
                   self.path("etcd.log"))
        key = self.write("key", self.must("openssl", "ecparam", "-name", "prime256v1", "-genkey", "-noout"))
        server = self.spawn(
            [kubernetes_program("kube-apiserver"), "--etcd-servers", store, "--cert-dir", self.path("certs"),
             "--bind-address", HOST, "--advertise-address", HOST, f"--secure-port={port}",
             "--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.0.0.0/24",
             "--service-account-issuer=test", "--service-account-key-file", key,
             "--service-account-signing-key-file", key,
             "--token-auth-file", self.write("tokens", "token,test,1,system:masters\n")], self.path("api.log"))

        def ask(path, body=None):
            self.assertTrue(server.runs(), server.log()[-2000:])
            sending = ["-H", "Content-Type: application/yaml", "--data-binary", "@-"] if body else []
            reply = run("curl", "-ski", "--noproxy", "*", "-H", "Authorization: Bearer token", *sending,
                        f"https://{HOST}:{port}{path}", stdin=yaml.dump(body)).stdout
            return "".join(reply.split()[1:2]), reply

        wait_until(lambda: time.sleep(0.3) or ask("/readyz")[0] == "200", "the API server", 180)
        return ask

    @slow
    def test_the_manifests_are_those_of_the_chart_and_of_this_version(self):
        self.assertEqual(list(yaml.safe_load_all(read(FOLDER, "cluster.yaml"))),
                         list(yaml.safe_load_all(self.chart())))
        for name in ("cluster.yaml", "sidecar.yaml"):
            self.assertEqual(re.findall(r"image: quorate:(.*)", read(FOLDER, name)), [self.version()])
        self.assertEqual(yaml.safe_load(read(FOLDER, "chart/Chart.yaml"))["appVersion"], self.version())

    @slow
    def test_the_api_server_accepts_every_field_under_the_restricted_security_standard(self):
        ask = self.api_server()
        space = {"apiVersion": "v1", "kind": "Namespace",
                 "metadata": {"name": "test", "labels": {"pod-security.kubernetes.io/warn": "restricted"}}}
        self.assertEqual(ask("/api/v1/namespaces", space)[0], "201")

        def create(one):
            group = "/api/v1" if one["apiVersion"] == "v1" else f"/apis/{one['apiVersion']}"
            return ask(f"{group}/namespaces/test/{one['kind'].lower()}s?fieldValidation=Strict&dryRun=All", one)

        for name in ("cluster.yaml", "sidecar.yaml"):
            for one in yaml.safe_load_all(read(FOLDER, name)):
                code, reply = create(one)
                self.assertEqual(code, "201", reply)
                self.assertNotRegex(reply, r'(?im)^warning: .*"quorate\b')
        mistyped = manifest(read(FOLDER, "sidecar.yaml").replace("restartPolicy", "restartPolice"), "Deployment")
        self.assertEqual(create(mistyped)[0], "400")

    def test_the_configuration_of_the_sidecar_is_valid(self):
        text = manifest(read(FOLDER, "sidecar.yaml"), "ConfigMap")["data"]["quorate.toml"]
        self.must(QUORATE, "check", self.write("quorate.toml", text))

    @slow
    def test_three_pods_found_a_cluster_and_a_pod_with_a_new_volume_joins_it(self):
        root = self.pack("container/image")[0] + "/root"
        hosts = [f"{HOST.rpartition('.')[0]}.{(int(HOST.rpartition('.')[2]) + step) % 254 + 1}" for step in range(3)]
        names = "".join(f"{host} quorate-{number}.quorate-peers\n" for number, host in enumerate(hosts))
        self.write("hosts", names + f"{HOST} redis-0.redis redis-1.redis redis-2.redis\n")
        server = self.redis()
        os.mkdir(self.path("secret"))
        self.write("secret/secret", "s" * 32)

        def pod(number, manifests):
            text = manifest(manifests, "ConfigMap")["data"]["quorate.toml"]
            text = text.replace("0.0.0.0", hosts[number]).replace(":6379", f":{server.port}")
            for volume in ("config", "data"):
                os.makedirs(self.path(f"{number}/{volume}"), exist_ok=True)
            self.write(f"{number}/config/quorate.toml", text)
            container, = manifest(manifests, "StatefulSet")["spec"]["template"]["spec"]["containers"]
            binds = {one["mountPath"]: self.path("secret" if one["name"] == "secret" else f"{number}/{one['name']}")
                     for one in container["volumeMounts"]}
            command = jailed(root, "/usr/bin/quorate", "run", "--config", "/etc/quorate/quorate.toml",
                             binds={**binds, "/etc/hosts": self.path("hosts")})
            os.chown(self.path(f"{number}/data"), 0, USER)  # as fsGroup does
            os.chmod(self.path(f"{number}/data"), 0o2775)
            return self.spawn(command, self.path(f"{number}/log"),
                              env={"POD": f"quorate-{number}", "XDG_RUNTIME_DIR": "/dev/shm"})

        def check_cluster(pods):
            for host, child in zip(hosts, pods):
                self.check_serves(child, f"{host}:6380")
                wait_until(lambda: run(QUORATE, "status", "--strict", "--admin", f"{host}:9180").returncode == 0,
                           "all to be well", 60)
            wait_until(lambda: len(re.findall(r"-peers:7400.*\s(voter|leader)\s", run(
                QUORATE, "member", "list", "--admin", f"{hosts[0]}:9180").stdout)) == 3, "three voters", 60)

        pods = [pod(number, read(FOLDER, "cluster.yaml")) for number in range(3)]
        check_cluster(pods)
        pods[2].kill()
        shutil.rmtree(self.path("2"))
        pods[2] = pod(2, self.chart())
        check_cluster(pods)


if __name__ == "__main__":
    main()
