"""`quorate kubernetes backup` and `restore`, with a folder and with S3. The unit test retention_test.cpp has all rules."""

import os
import re

import harness
from backup.backups import BackupTest, must
from backup.object_store import ObjectStore
from harness import QUORATE, run, s3_program, slow, wait_until
from harness.shard_faults import restart_empty
from shards.losses import LossesTest, pool_of


class JobsTest(LossesTest, BackupTest):
    def setUp(self):
        super().setUp()
        self.store, self.options = self.path("store"), []
        self.env["TMPDIR"] = self.path("scratch")
        for folder in self.store, self.env["TMPDIR"]:
            os.mkdir(folder)

    def found_pool(self, names="a"):
        ((self.server,),) = shards = self.shard_servers(copies=1)
        self.members = self.found_with_shards(shards, "all", names)
        self.admins = [one.admin for one in self.members]
        for member in self.members:
            wait_until(member.has_newest_version, "the cluster version")
        self.fill(self.members[0], 100)

    def job(self, verb, *words):
        admins = ",".join(self.admins)
        done = run(QUORATE, "kubernetes", verb, self.store, *words, *self.options, "--admin", admins, env=self.env)
        self.assertEqual(os.listdir(self.env["TMPDIR"]), [])
        return done

    def backup(self, *words):
        """Returns the name of the new file, and keeps the report."""
        self.report = self.ok(self.job("backup", "--keep=2", *words))
        return re.search(r"saved .* in \S+/(\S+)", self.report)[1]


class Folder(JobsTest):
    def files(self):
        return sorted(os.listdir(self.store))

    def test_only_own_backups_expire_and_empty_ones_do_not_displace_the_others(self):
        self.found_pool()
        first = self.backup()
        self.assertRegex(first, r"^\w+-p-[0-9a-f]{8}-\d{8}T\d{6}\.\d{3}Z-100keys\.zst$")
        old = re.sub(r"\d{8}T", "20200101T", first)
        foreign = [old + ".copy", "a-" + old, re.sub("-p-.", "-p-x", old), "notes.txt"]
        for name in *foreign, old.replace("-100keys.zst", ".partial-a1B2c3"):
            self.write(f"store/{name}", "")
        os.mkdir(os.path.join(self.store, old))
        good = [self.backup(), self.backup()]
        self.assertEqual(self.files(), sorted([*foreign, old, *good]))

        must(self.client(self.members[0].proxy.address()), [("FLUSHALL",)])
        empty = [self.backup() for _ in range(3)][1:]
        self.assertIn(f"kept {good[0]}, which has more than twice", self.report)
        self.assertEqual(self.files(), sorted([*foreign, old, *good, *empty]))
        self.refused(self.job("restore"), "name a backup", *good, "nothing was written")
        self.refused(self.job("restore", "typo"), "there is no typo", *good)
        self.assertIn("restored 100 keys", self.ok(self.job("restore", good[0])))

    @slow
    def test_nothing_is_deleted_while_a_loss_is_open_or_the_leader_is_not_asked(self):
        self.found_pool("abc")
        names = [self.backup(), self.backup()]
        every, leader = self.admins, self.leader(self.members)
        self.admins = [one for one in every if one != leader.admin]
        names.append(self.backup())
        self.assertIn("a loss cannot be ruled out", self.report)
        self.admins = every
        restart_empty(self.server)
        for member in self.members:
            wait_until(lambda: pool_of(member)["failovers"].get("unacknowledged"), "the loss")
        self.failover(leader, "estimated")
        self.fill(leader, 100)
        names.append(self.backup())
        self.assertIn("kept the old backups: pool p has an unacknowledged loss", self.report)
        self.assertEqual(self.files(), names)
        self.acknowledge_loss(leader)
        for member in self.members:
            wait_until(lambda: "unacknowledged" not in pool_of(member)["failovers"], "the acknowledgement")
        newest = self.backup()
        self.assertEqual(self.files(), [names[-1], newest])


class S3(JobsTest):
    def with_rclone(self, script):
        """`script` runs before each call of rclone, which is $R there."""
        path = self.write("rclone", f'#!/bin/sh\nR={s3_program("rclone")}\n{script}\nexec $R "$@"\n')
        os.chmod(path, 0o755)
        self.options = ["--rclone", path]

    def test_a_remote_with_parameters_is_refused_and_not_shown(self):
        self.found_pool()
        for self.store in ":s3,key=hunter2:bucket", "s3,endpoint='http://a',key=hunter2:bucket", "s3,key=hunter2/a":
            for verb, self.options in ("backup", ["--rclone", "/bin/echo"]), ("restore", []):
                self.refused(done := self.job(verb), "the remote has parameters")
                self.assertNotIn("hunter2", done.stdout + done.stderr)

    @slow
    def test_old_backups_expire_only_after_the_upload_was_downloaded_intact(self):
        bucket = ObjectStore(self)
        self.store = bucket.path
        self.env.update(RCLONE_CONFIG=bucket.config, SSL_CERT_FILE=bucket.ca)
        self.found_pool()
        self.with_rclone("")
        first = self.backup()
        for name in "notes.txt", f"older/{first}":
            bucket.rclone("rcat", f"{bucket.path}/{name}", stdin="text")
        good = [self.backup(), self.backup()]
        files = sorted([*good, "notes.txt", f"older/{first}"])
        self.assertEqual(bucket.files(), files)

        for upload, problem in {
            'head -c 100 "$3" | $R rcat "$4"': "truncated or damaged",
            f'$R copyto {bucket.path}/{good[0]} "$4"': "differs from the uploaded file",
            '$R "$@"; echo refused; false': "rclone copyto has failed:\nrefused",
        }.items():
            self.with_rclone(f'case "$1 $4" in "copyto s3:"*) {upload}; exit;; esac')
            self.refused(self.job("backup", "--keep=1"), problem, "no old one was deleted")
        self.assertEqual(bucket.files(), files)

        must(self.client(self.members[0].proxy.address()), [("FLUSHALL",)])
        self.with_rclone("")
        self.assertIn("restored 100 keys", self.ok(self.job("restore", good[0])))

    @slow
    def test_a_backup_that_began_during_a_loss_displaces_none(self):
        bucket = ObjectStore(self)
        self.store = bucket.path
        self.env.update(RCLONE_CONFIG=bucket.config, SSL_CERT_FILE=bucket.ca)
        self.found_pool()
        (member,) = self.members
        self.with_rclone("")
        good = self.backup()
        restart_empty(self.server)
        self.failover(member, "estimated")
        self.fill(member, 60)
        (incident,) = (one for one in member.proxy.status()["incidents"]["active"] if one["id"] == "loss:p")
        acknowledge = f"{QUORATE} pool acknowledge {incident['command'].split()[3]} --yes --admin {member.admin}"
        self.with_rclone(f'case "$1 $4" in "copyto s3:"*) {acknowledge} >&2;; esac')
        self.assertIn("kept the old backups", self.ok(self.job("backup", "--keep=1")))
        self.assertNotIn("unacknowledged", pool_of(member)["failovers"])
        self.assertIn(good, bucket.files())


if __name__ == "__main__":
    harness.main()
