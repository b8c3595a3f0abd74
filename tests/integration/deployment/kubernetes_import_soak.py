"""`make soak ONLY=helm-import`: the commands of coming-from/bitnami.md in lab.py, under load. A plain Redis
has the Service and the Secret of bitnami's chart."""

import os
import pty

from deployment.lab_cases import LabTest
from deployment.machine import PROGRAMS
from deployment.writers import Writer
from harness import SOURCE, main, run
from harness.guides import Guide
from harness.resp import Resp

PASSWORD = "the old password"


class Import(LabTest):
    def start_old_release(self):
        labels = {"app.kubernetes.io/name": "redis"}
        command = ["redis-server", "--save", "", "--requirepass", PASSWORD]
        container = {"name": "redis", "image": "redis:7.4.7", "command": command}
        self.put_secret("redis", {"redis-password": PASSWORD})
        self.api.create(
            {
                "kind": "Pod",
                "metadata": {"name": "redis-master-0", "labels": labels},
                "spec": {"containers": [container]},
            }
        )
        self.api.create(
            {
                "kind": "Service",
                "metadata": {"name": "redis-master"},
                "spec": {"selector": labels, "ports": [{"port": 6379}]},
            }
        )

    def connect(self, service):
        client = Resp(f"{self.api.get(f'services/{service}')['spec']['clusterIP']}:6379")
        client.ask("AUTH", PASSWORD)
        return client

    def test_the_page_takes_every_key_and_the_password_to_a_new_release(self):
        self.start_old_release()
        writer = self.add_writer(Writer(lambda: self.connect("redis-master")))
        writer.errors.clear()  # from before the pod was ready
        *preparations, importing = (
            command.replace("registry.example.com/", "") for _, command, _ in Guide("coming-from", "bitnami.md").steps()
        )
        env = {**self.client_env(), "PATH": f"{PROGRAMS}/lab/bin:{PROGRAMS}/kubernetes/bin:{os.environ['PATH']}"}
        for command in preparations:
            self.output_of(run("bash", "-c", command, env=env, cwd=SOURCE, timeout=700))

        keyboard, terminal = (self.enterContext(open(one, "wb", buffering=0)) for one in pty.openpty())
        child = self.spawn(["bash", "-c", f"exec {importing}"], "import.log", env=env, stdin=terminal)
        self.wait(lambda: ", compared" in child.log() or not child.runs(), "the comparison")
        goal = writer.count + 20
        self.wait(lambda: writer.count > goal, "writes that the import must follow")
        writer.stop()
        keyboard.write(b"\r")
        self.wait(lambda: not child.runs(), "the end of the import")
        self.assertEqual(child.process.returncode, 0, child.log())

        writer.connect = lambda: self.connect("quorate")
        self.check_keys()


if __name__ == "__main__":
    main()
