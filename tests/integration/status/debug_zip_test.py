"""`quorate debug zip`."""

import io
import json
import os
import subprocess
import zipfile

import redis

from harness import QUORATE, connect, main, run, wait_until
from harness.cluster import SECRET, ClusterTest

PARTS = {
    "README.txt",
    "readyz.txt",
    "status.json",
    "members.json",
    "timeline.json",
    "top.json",
    "history.json",
    "slowlog.json",
    "metrics.txt",
    "ring.json",
    "pools.toml",
    "config.toml",
    "limits.txt",
}


class DebugZip(ClusterTest):
    def collect(self, proxy, *options, env=None):
        """Returns the command's result, and the archive as {name: text}."""
        folder = self.path(f"zip-{len(os.listdir(self.folder))}")
        os.mkdir(folder)
        done = run(QUORATE, "debug", "zip", "--admin", proxy.admin, *options, env=env or self.env, cwd=folder)
        path = os.path.join(folder, done.stdout.strip())
        self.ok(run("unzip", "-t", path))
        self.assertEqual(os.stat(path).st_mode & 0o777, 0o600)
        with zipfile.ZipFile(path) as archive:
            return done, {os.path.basename(name): archive.read(name).decode() for name in archive.namelist()}

    def test_standard_output_gets_only_the_file(self):
        proxy, _ = self.redis_pool(1)
        command = [QUORATE, "debug", "zip", "-", "--admin", proxy.admin]
        output = subprocess.run(command, env=self.env, capture_output=True, check=True).stdout
        self.assertEqual((output[:2], output[-22:-18]), (b"PK", b"PK\5\6"))
        with zipfile.ZipFile(io.BytesIO(output)) as archive:
            self.assertEqual((archive.testzip(), set(map(os.path.basename, archive.namelist()))), (None, PARTS))

    def test_the_file_has_every_part_and_no_secret_and_no_data_of_clients(self):
        server = self.redis("--requirepass", "hush-server")
        echoing = self.redis("--rename-command", "HELLO", "", "--rename-command", "AUTH", "")
        self.env["FROM_OUTSIDE"] = "hush-environment"
        self.other_pools = {"old": {"backends": [{"address": echoing.address, "password": "hush-echoed"}]}}
        (member,) = self.found(
            "a",
            {
                "backends": [{"address": server.address, "password": "hush-server"}],
                "password": "${env:FROM_OUTSIDE}",
                "users": "user hush-user on >hush-acl ~* +@all",
            },
            observer_secret="hush-observers-of-the-cluster",
        )
        proxy = member.proxy
        client = redis.Redis(*proxy.host_and_port(), username="hush-user", password="hush-acl", client_name="hush-name")
        client.set("hush-key", "hush-value" * 2000)
        with self.assertRaises(redis.ResponseError):
            client.execute_command("hush-command", "hush-argument")
        holder = client.connection_pool.get_connection("SET")
        holder.send_packed_command([b"*3\r\n$4\r\nMSET\r\n$1\r\nk\r\n$4000000\r\n" + b"x" * 2_000_000])
        wait_until(lambda: "hush-name" in proxy.get("/api/v1/status", proxy.token())[1], "the client among the largest")
        self.assertIn("hush-name", run(QUORATE, "status", "--admin", proxy.admin, env=self.env).stdout)
        self.assertEqual(
            [set(one) & {"address", "name", "user"} for one in proxy.status()["memory"]["largest_clients"][:1]], [set()]
        )
        wait_until(lambda: "hush-key" in proxy.get("/api/v1/top", proxy.token())[1], "the key among the large keys")
        old = connect(proxy.address("old"))
        self.addCleanup(old.close)
        old.sendall(b"HELLO 3\r\nGET k\r\n")  # the server does not know HELLO, and repeats the password
        wait_until(lambda: "unknown command" in proxy.get("/api/v1/status")[1], "the old server's refusal")

        done, parts = self.collect(proxy)
        self.assertEqual((done.returncode, set(parts)), (0, PARTS), done.stderr)
        for name, text in parts.items():
            for hidden in ("hush", SECRET, proxy.token()):
                self.assertNotIn(hidden, text.lower(), name)
        self.assertNotIn("hush-echoed", proxy.log())
        self.assertEqual(json.loads(parts["status.json"])["pools"][0]["backends"][0]["address"], server.address)
        self.assertIn('password = "${redacted}"', parts["config.toml"])
        self.assertIn("Max open files", parts["limits.txt"])
        self.assertIn("quorate_build_info", parts["metrics.txt"])
        self.assertIn('"set"', parts["top.json"])
        self.assertEqual([proxy.get(f"/api/v1/{page}")[0] for page in ("config", "limits")], [401, 401])
        holder.disconnect()

    def test_the_file_says_what_is_missing_without_the_token_and_when_the_proxy_is_frozen_or_dead(self):
        proxy, _ = self.redis_pool(1, password="hush")
        done, parts = self.collect(
            proxy, "-c", proxy.config, env=dict(self.env, XDG_RUNTIME_DIR=self.path("elsewhere"))
        )
        self.assertEqual((done.returncode, set(parts) ^ PARTS), (1, {"config.toml", "limits.txt", "config-file.toml"}))
        self.assertRegex(parts["README.txt"], "limits.txt +MISSING: .*no token")

        proxy.freeze()
        done, parts = self.collect(proxy, "-c", proxy.config, "--timeout", "200ms")
        self.assertEqual((done.returncode, set(parts)), (1, {"README.txt", "config-file.toml"}))
        self.assertIn('password = "${redacted}"', parts["config-file.toml"])

        proxy.end()
        done, parts = self.collect(proxy, "-c", self.write("broken.toml", '\npasword = "hush"\n'))
        self.assertIn("Connection refused", parts["README.txt"])
        self.assertIn("an error in line 2", parts["config-file.toml"])
        self.assertNotIn("hush", parts["config-file.toml"])

        taken = run(QUORATE, "debug", "zip", self.write("taken", "mine"), "--admin", proxy.admin)
        self.assertIn("File exists", taken.stderr)
        self.assertEqual(os.path.getsize(self.path("taken")), 4)


if __name__ == "__main__":
    main()
