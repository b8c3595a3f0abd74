"""The chart's CronJobs for backup and restore, as Helm renders them. backup/backup_jobs_test.py runs their commands."""

import yaml

from deployment.charts import CHART, ChartTest, manifests
from deployment.control_plane import NAMESPACE, ControlPlane, has_labels
from deployment.packages import read
from harness import main, slow

VOLUME = "backup.enabled=true,backup.existingClaim=backups"
S3 = "backup.enabled=true,backup.rclone.path=s3:bucket/shop,backup.rclone.configSecret=rclone"


def pod_of(cron_job):
    return cron_job["spec"]["jobTemplate"]["spec"]["template"]


class Rendered(ChartTest):
    def template(self, values):
        return self.helm("template", "shop", CHART, "--namespace", NAMESPACE, "--set", values)

    def render(self, values, kind="CronJob"):
        done = self.template(values)
        self.assertEqual(done.returncode, 0, done.stderr)
        return [one for one in manifests(done.stdout) if one["kind"] == kind]

    @slow
    def test_values_that_would_give_no_lasting_backup_are_refused(self):
        for values, reason in {
            "backup.enabled=true": "either",
            "restore.file=a": "either",
            f"{VOLUME},{S3}": "either",
            "backup.rclone.path=bucket/a:b": "must name a remote",
            "backup.rclone.path=:local:/var/tmp": "must name a remote",
            "backup.rclone.path=s3:bucket": "needs backup.rclone.configSecret",
            r"backup.rclone.path=:s3\,secret_access_key=word:bucket": "takes no parameters",
            f"{VOLUME},auth.enabled=false,pool.users=a": "backup.user",
        }.items():
            self.assertIn(reason, self.template(values).stderr)

    @slow
    def test_helm_never_starts_a_restore_and_kubernetes_never_repeats_one(self):
        self.assertEqual(self.render("backup=null,restore=null"), [])
        values = "backup.existingClaim=backups,restore.file=a.zst,restore.args={--replace}"
        (restore,) = self.render(values)
        self.assertEqual(
            (restore["spec"]["suspend"], restore["spec"]["jobTemplate"]["spec"]["backoffLimit"]), (True, 0)
        )
        self.assertEqual(pod_of(restore)["spec"]["containers"][0]["args"][-3:], ["/backups", "a.zst", "--replace"])
        for kind in "Job", "StatefulSet":
            self.assertEqual(self.render(values, kind), self.render("backup.enabled=false", kind))

    @slow
    def test_the_values_of_the_last_release_get_the_same_defaults(self):
        defaults = yaml.safe_load(read(CHART, "values.yaml"))["backup"]
        absent = "".join(f"backup.{key}=null," for key in {*defaults, "rclone.image"} - {"enabled", "rclone"})
        values = f"{S3},metrics.prometheusRule.enabled=true"
        for kind in "CronJob", "PrometheusRule":
            self.assertEqual(self.render(f"{absent}restore=null,{values}", kind), self.render(values, kind))
        self.assertIn("--keep=0", str(self.render(f"{S3},backup.keep=0")))

    @slow
    def test_the_alert_gets_the_limit_of_the_cron_job(self):
        values = f"{VOLUME},fullnameOverride=cache,backup.maxAgeHours=1000,metrics.prometheusRule.enabled=true"
        rules = {one["metadata"]["name"]: one["spec"]["groups"][0] for one in self.render(values, "PrometheusRule")}
        (limit,) = rules["cache-backup"]["rules"]
        self.assertIn(limit["record"], str(rules["cache"]))
        self.assertEqual(limit["expr"], "vector(3600000)")
        names = [one["metadata"]["name"] for one in self.render(values)]
        self.assertEqual((limit["labels"], len(names)), ({"namespace": NAMESPACE, "cronjob": names[0]}, 2))

    @slow
    def test_the_pods_are_valid_reach_the_proxies_and_have_only_the_secrets_of_a_client(self):
        api = ControlPlane(self)
        (policy,) = self.render("existingServers.backends[0]={a:1}", "NetworkPolicy")
        for values, secrets in {
            f"{VOLUME},fullnameOverride={'a' * 42},backup.timeZone=Etc/UTC": {"a" * 42: ["password"]},
            f"{S3},protocol=memcached,tls.enabled=true": {"rclone": [], "shop-quorate-sidecar-tls": ["ca.crt"]},
            f"{VOLUME},auth.enabled=false,pool.users=a,backup.user=b,backup.passwordSecret=c,tls.enabled=true,"
            "tls.clients=required,backup.podAnnotations.a=b,backup.env[0].name=A,backup.args={--allow-shrinking}": {
                "c": ["password"],
                "shop-quorate-sidecar-tls": [],
            },
        }.items():
            for cron_job in self.render(values):
                self.assertEqual(api.create(cron_job, "dryRun=All"), "")
                pod = pod_of(cron_job)
                held = [one["secret"] for one in pod["spec"]["volumes"] if "secret" in one]
                self.assertEqual(
                    {one["secretName"]: [key["key"] for key in one.get("items", [])] for one in held}, secrets
                )
                self.assertFalse(has_labels(pod, policy["spec"]["podSelector"]["matchLabels"]))
                allowed = [
                    rule["ports"][0]["port"]
                    for rule in policy["spec"]["ingress"]
                    if has_labels(pod, rule["from"][0]["podSelector"]["matchLabels"])
                ]
                self.assertEqual(allowed, [6379, 9180])


if __name__ == "__main__":
    main()
