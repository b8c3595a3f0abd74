"""ObjectStore: a real MinIO with one bucket, which the real rclone reaches."""

import os
import shutil

from harness import HOST, free_port, run, s3_program, wait_until
from harness.certificates import Authority

USER, PASSWORD = "backups", "password-of-the-store"


class ObjectStore:
    """`path` is a folder of the bucket, `config` is the file rclone.conf, and `ca` has signed the certificate."""

    path = "s3:bucket/shop"

    def __init__(self, test, host=HOST):
        address, certificate = f"{host}:{free_port()}", Authority(test.folder).issue(names=[host])
        self.ca, certificates = certificate.ca, test.path("minio-certificates")
        os.mkdir(certificates)
        shutil.copy(certificate.certificate, f"{certificates}/public.crt")
        shutil.copy(certificate.key, f"{certificates}/private.key")
        self.config = test.write(
            "rclone.conf",
            f"[s3]\ntype = s3\nprovider = Minio\nendpoint = https://{address}\n"
            f"access_key_id = {USER}\nsecret_access_key = {PASSWORD}\n",
        )
        settings = {"ROOT_USER": USER, "ROOT_PASSWORD": PASSWORD, "BROWSER": "off", "UPDATE": "off", "CI_CD": "on"}
        self.server = test.spawn(
            [s3_program("minio"), "server", "--address", address, "-S", certificates, test.path("objects")],
            test.path("minio.log"),
            env={"HOME": test.folder, "PATH": os.environ["PATH"], **{f"MINIO_{k}": v for k, v in settings.items()}},
        )
        wait_until(lambda: "API: http" in self.server.log(), "MinIO to start", 60)
        self.rclone("mkdir", "s3:bucket")

    def rclone(self, *words, stdin=None):
        done = run(s3_program("rclone"), "--config", self.config, "--ca-cert", self.ca, *words, stdin=stdin)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def files(self):
        return sorted(self.rclone("lsf", "--files-only", "--recursive", self.path).split())
