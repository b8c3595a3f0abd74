"""Three hosts have the same file. After it has been copied, one `quorate apply` makes any change."""

import base64

from harness import HOST, QUORATE, free_port, main, run, slow, wait_until
from harness.cluster import ClusterTest
from harness.guides import Reader
from harness.hosts import HOSTS, Hosts
from harness.moving_load import MovingLoad, redis_at

FILE = "/etc/quorate/quorate.toml"
OTHER_POOL = """[pool.other]
protocol = "redis"
listen = "127.0.0.1:6381"
backends = [{ address = "10.0.4.1:6379", password = "word" }]
"""
# The file becomes a FIFO with its text, for the plan, and then a FIFO whose writer stays silent.
HANG_IN_SECOND_READ = """cd /etc/quorate
mv quorate.toml text; mkfifo -m 644 quorate.toml silent
exec 3<> quorate.toml 4<> silent; cat text >&3
{ while read -t 0 -u 3; do sleep 0.01; done; mv silent quorate.toml; exec sleep 60 3>&-; } &
echo $! > /run/writer
"""


class SharedFile(ClusterTest):
    @slow
    def test_the_service_of_a_trial_grows_and_apply_reloads_all_hosts(self):
        hosts = Hosts(self)
        hosts.env["QUORATE_PASSWORD"] = "word"
        for number in 1, 2, 3, 4:
            hosts.redis(f"10.0.{number}.1:6379", 'save ""\nrequirepass word\n')
        shell = Reader(self, hosts=hosts)
        shell.must(f"rm {FILE}; quorate init 10.0.1.1:6379 10.0.2.1:6379 --listen 0.0.0.0:6380 --dir /etc/quorate")
        shell.must("chgrp quorate /etc/quorate/* && chmod 640 /etc/quorate/* && systemctl restart quorate")
        shell.wait_until_ready()
        load = MovingLoad(self, *[redis_at("10.0.0.1:6380", "word")] * 2)

        steps = shell.must(f"quorate init 10.0.1.1:6379 10.0.2.1:6379 --proxy {','.join(HOSTS)} --dir new")
        self.assertEqual(shell.must("stat -c %a new/quorate.toml"), "600\n")
        shell.must(f"(set -e\n{steps.partition('on each host:')[2]})")
        wait_until(lambda: shell.run("quorate member list").stdout.count("voter") == 2, "two more voters")
        shell.wait_until_ready()
        load.check(allows_errors=True)  # the first proxy has restarted
        load.move(*(redis_at(f"{host}:6380", "word") for host in HOSTS[:2]))

        def copy(text):
            (shell.folder / "new/quorate.toml").write_text(text)
            for host in HOSTS:
                shell.must(f"ssh {host} tee {FILE} < new/quorate.toml")

        def apply(text, *flags):
            copy(text)
            return shell.must(f"quorate apply --yes {' '.join(flags)} 2>&1")

        text = (shell.folder / "new/quorate.toml").read_text()
        text = text.replace("}],\n", '}, { address = "10.0.3.1:6379", password = "word" }],\n')
        text += f'encrypt_prefixes = ["user:"]\nencrypt_keys = ["{base64.b64encode(bytes(range(32))).decode()}"]\n'
        self.assertIn("at this proxy, and at b, c", apply(text + OTHER_POOL))
        self.assertIn("pool remove", apply(text, "--prune"))
        for host in HOSTS:
            shell.must(f"ssh {host} quorate diff")
        told = apply(text.replace("[admin]", "workers = 3\n[admin]", 1))
        self.assertRegex(told, "(?s)still need quorate upgrade.*proxy b: workers.*proxy c: workers")
        shell.must("for host in 10.0.0.1 10.0.0.2; do echo other | ssh $host tee /etc/quorate/password; done")
        self.assertIn("pool.main.password changes at a, b, but not at c", apply(text, "--dry-run"))
        shell.must("for host in 10.0.0.1 10.0.0.2; do echo word | ssh $host tee /etc/quorate/password; done")
        copy(text + "max_clients = 555\n")
        shell.must(f"ssh 10.0.0.3 bash {self.write('hang.sh', HANG_IN_SECOND_READ)} > /dev/null 2>&1")
        self.assertIn("proxy c has not answered, and may not have reloaded", shell.run("quorate apply --yes").stderr)
        shell.must(f"ssh 10.0.0.3 'rm {FILE}; kill $(cat /run/writer)'")
        shell.must("ssh 10.0.0.3 systemctl stop quorate")
        self.assertIn("proxy c is left out", apply(text + "max_clients = 777\n"))
        shell.must("ssh 10.0.0.2 quorate diff")
        load.check()

    def test_a_member_that_found_itself_by_a_name_reloads_while_dns_fails(self):
        self.preload("fake_dns", FAKE_DNS_FILE=self.write("hosts", HOST))
        text = f"""[admin]
            listen = "{HOST}:{free_port()}"
            [cluster]
            data_dir = "{self.path('data')}"
            secret = "{'s' * 64}"
            bootstrap = ["a=own.invalid:{free_port()}"]
            [pool.p]
            protocol = "redis"
            listen = "{HOST}:{free_port()}"
            backends = ["{self.redis().address}"]
            """
        proxy = self.quorate_with(self.write("quorate.toml", text))
        self.write("hosts", "")
        self.write("quorate.toml", text + "max_clients = 777\n")
        self.assertIn("777", self.ok(run(QUORATE, "reload", "--admin", proxy.admin, env=self.env)))


if __name__ == "__main__":
    main()
