"""`make soak ONLY=helm-backups`: the chart's backups and restores in lab.py, with the commands of the guide.
The image of rclone is a stand-in with the real program, at the paths of the official image."""

import base64
import glob
import os
import subprocess
import zipfile
from pathlib import Path

import yaml

from backup.object_store import ObjectStore
from deployment.charts import CHART
from deployment.lab import ROUTER
from deployment.lab_cases import LabTest
from deployment.machine import PROGRAMS, image_of
from deployment.packages import read
from harness import main, s3_program

LOGIN = "--password-file=/run/secrets/quorate/password"
NEVER = "backup.schedule=0 0 29 2 *"


class Backups(LabTest):
    def run_job(self, verb, succeeds=True):
        """Returns the log."""
        name = f"{verb}-{os.urandom(3).hex()}"
        self.must_kubectl("create", "job", name, f"--from=cronjob/quorate-{verb}")

        def outcome():
            conditions = self.api.get(f"jobs/{name}")["status"].get("conditions", [])
            return {one["type"] for one in conditions} & {"Complete", "Failed"}

        if self.wait(outcome, name) != {"Complete" if succeeds else "Failed"}:
            self.fail(f"{name} has the wrong outcome{self.report()}")
        return self.log(f"{name}-*", verb)

    def stream(self, *words, **streams):
        """Runs quorate in a proxy's pod, with binary input or output."""
        command = [f"{PROGRAMS}/lab/bin/kubectl", "exec", "-i", "quorate-0", "--", "quorate", *words]
        streams = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, **streams}
        return subprocess.run(command, env=self.client_env(), stderr=subprocess.PIPE, timeout=600, **streams)

    def ask(self, *command):
        with self.writers[0].connect() as client:
            return client.ask(*command)

    def check_streams(self, *options):
        """REQUIRES: the writer has stopped."""
        file = self.path("main.zst")
        with open(file, "wb") as output:
            self.output_of(self.stream("backup", *options, "-", stdout=output))
        self.ask("FLUSHALL")
        cut = self.stream("restore", *options, "-", stdin=None, input=Path(file).read_bytes()[:-1])
        self.assertRegex(cut.stderr, b"(?s)truncated.*nothing was written")
        self.assertEqual((cut.returncode, self.ask("DBSIZE")), (1, 0))
        with open(file, "rb") as saved:
            self.output_of(self.stream("restore", *options, "-", stdin=saved))
        self.check_keys()

    def test_a_volume_keeps_the_backups_from_before_a_loss_and_only_a_job_restores(self):
        spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
        self.api.create({"kind": "PersistentVolumeClaim", "metadata": {"name": "backups"}, "spec": spec})
        volume = self.lab.owner.path("volumes/" + self.api.get("persistentvolumeclaims/backups")["metadata"]["uid"])

        def files():
            return sorted(map(os.path.basename, glob.glob(f"{volume}/*.zst")))

        def last_success():
            return self.api.get("cronjobs/quorate-backup")["status"].get("lastSuccessfulTime")

        self.install("backup.enabled=true,backup.existingClaim=backups,backup.keep=1,backup.schedule=* * * * *")
        writer = self.start_writer()
        self.wait(lambda: last_success() and "deleted" in self.log("quorate-backup-*"), "two scheduled backups")
        self.upgrade(NEVER)
        self.wait(lambda: not self.api.get("cronjobs/quorate-backup")["status"].get("active"), "the last Job")
        writer.stop()
        self.check_streams(LOGIN)
        before = last_success()
        self.run_job("backup")
        self.wait(lambda: last_success() > before, "the time that the alert reads")
        (good,) = files()

        self.crash("quorate-shard-0-0", "quorate-shard-0-1", loses_volumes=True)
        self.wait(lambda: self.pool()["failovers"].get("unacknowledged") and self.copies() == [2], "the loss")
        self.upgrade(f"restore.file={good},backup.args={{--allow-shrinking}}")
        self.assertIn("kept the old backups: pool main has an unacknowledged loss", self.run_job("backup"))
        self.assertEqual((len(files()), self.ask("DBSIZE")), (2, 0))
        self.assertIn("verified the pool", self.run_job("restore"))
        self.check_keys()

        self.ask("DEL", 0)
        self.upgrade("backup.keep=2")
        self.must_helm("rollback", "quorate")
        self.assertEqual((len(self.log_files("*restore*")), self.ask("EXISTS", 0)), (1, 0))

    def test_s3_takes_the_backups_of_an_encrypted_pool_with_tls_and_reports_leave_a_pod(self):
        bucket = ObjectStore(self, ROUTER)
        os.chmod(bucket.ca, 0o644)
        image = yaml.safe_load(read(CHART, "values.yaml"))["backup"]["rclone"]["image"]
        files = {"/usr/local/bin/rclone": s3_program("rclone"), "/etc/ssl/certs/ca-certificates.crt": bucket.ca}
        self.lab.load(image_of(self, image, ["cp"], files=files, Entrypoint=["rclone"]))
        self.put_secret("rclone", {"rclone.conf": read(bucket.config)})
        self.put_secret("keys", {"key": base64.b64encode(os.urandom(32)).decode()})
        self.install_with_tls(
            f"backup.enabled=true,backup.keep=1,{NEVER}",
            f"backup.rclone.path={bucket.path},backup.rclone.configSecret=rclone",
            "proxies.extraSecret=keys,pool.encrypt_keys[0]=${file:/run/secrets/extra/key},pool.encrypt_prefixes={a}",
        )
        writer = self.start_writer()
        self.run_job("backup")
        writer.stop()
        self.ask("SET", "a", "secret value")
        self.assertIn("deleted", self.run_job("backup"))
        (good,) = bucket.files()
        self.ask("FLUSHALL")
        self.assertIn("more than twice the keys", self.run_job("backup"))
        self.assertIn(good, self.run_job("restore", succeeds=False))
        self.upgrade(f"restore.file={good}")
        self.run_job("restore")
        self.assertEqual(self.ask("GETDEL", "a"), b"secret value")
        self.check_keys()

        tls = "/run/secrets/tls"
        self.check_streams(
            LOGIN, f"--cacert={tls}/ca.crt", "--sni=quorate", f"--cert={tls}/tls.crt", f"--key={tls}/tls.key"
        )
        with open(self.path("debug.zip"), "w+b") as output:
            self.output_of(self.stream("debug", "zip", "-", stdout=output))
            self.assertIsNone(zipfile.ZipFile(output).testzip())
        self.assertRegex(self.output_of(self.quorate("token")), r"^\S{32,}\n$")


if __name__ == "__main__":
    main()
