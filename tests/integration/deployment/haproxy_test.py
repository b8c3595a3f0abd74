"""conf/haproxy/haproxy.cfg with a real HAProxy. The test changes its addresses, its times and its global section."""

import csv
import re
import threading

from deployment.packages import read
from harness import HOST, SOURCE, TIME_FACTOR, connect, free_port, listens, main, run, slow, wait_until
from harness.resp import Resp
from harness.shards import ShardsTest

RECIPE = f"{SOURCE}/conf/haproxy/haproxy.cfg"
SOURCE_IP = "127.0.0.2"


class HAProxy(ShardsTest):
    top = {"shutdown_delay": f"{int(1500 * TIME_FACTOR)}ms"}
    reads_failures = False

    def start_haproxy(self, members):
        self.address = f"{HOST}:{free_port()}"
        text = read(RECIPE).replace(" :6379", " " + self.address).replace("/run/haproxy", self.folder)
        text = re.sub(r"(?m)^ *(user|group|maxconn) .*", "", text).replace("/dev/log", "stderr")
        text = (
            text.replace("inter 1s", "inter 100ms")
            .replace(" 1m\n", " 1s\n")
            .replace("30s send-proxy-v2", f"30s send-proxy-v2 source {SOURCE_IP}")
        )
        for member in members:
            text = re.sub(
                r"10[.\d]+:6380 port 9180", f"{member.proxy.address()} port {member.admin.split(':')[1]}", text, count=1
            )
        child = self.spawn(
            ["/usr/sbin/haproxy", "-n", "100", "-f", self.write("haproxy.cfg", text)], self.path("haproxy.log")
        )
        wait_until(lambda: listens(self.address), "HAProxy")
        return child

    def stats(self, name):
        with connect("unix:" + self.path("admin.sock")) as connection, connection.makefile() as lines:
            connection.sendall(b"show stat\n")
            return next(row for row in csv.DictReader(lines) if row["svname"] == name)

    @slow
    def test_silent_clients_stay_and_a_rolling_restart_refuses_no_connection(self):
        checked = run("/usr/sbin/haproxy", "-c", "-dW", "-f", RECIPE)
        self.assertEqual(checked.returncode, 0, checked.stderr)
        members = self.found_with_shards(self.shard_servers(), names="abc", proxy_protocol_from=[SOURCE_IP])
        haproxy = self.start_haproxy(members)
        with Resp(self.address) as subscriber, Resp(self.address) as blocked, Resp(self.address) as other:
            self.assertIn(
                b" addr=%s:%d " % (other.socket.getsockname()[0].encode(), other.socket.getsockname()[1]),
                other.ask("CLIENT", "INFO"),
            )
            subscriber.ask("SUBSCRIBE", "news")
            blocked.send("BLPOP", "jobs", 0)
            self.assertIsNone(other.ask("BLPOP", "nothing", 1.5))  # longer than `timeout client`
            other.ask_all([("PUBLISH", "news", "m"), ("RPUSH", "jobs", "j")])
            self.assertEqual((subscriber.read()[-1], blocked.read()[-1]), (b"m", b"j"))

        replies, ends = [], threading.Event()

        def load():
            while not ends.wait(0.005):
                try:
                    with Resp(self.address) as client:
                        replies.append(client.ask("INCR", "n"))
                except (OSError, EOFError) as error:
                    replies.append(error)

        threads = [threading.Thread(target=load) for _ in range(3)]
        for thread in threads:
            thread.start()
        self.addCleanup(ends.set)
        for member in members:
            member.end()
            self.assertRegex(haproxy.log(), rf"redis/{member.name} is DOWN.* code: 503")
            member.start()
            wait_until(lambda: self.stats(member.name)["status"] == "UP", "HAProxy to use the proxy again")
        ends.set()
        for thread in threads:
            thread.join()
        self.assertEqual([one for one in replies if not isinstance(one, int)], [])
        self.assertEqual(sorted(replies), list(range(1, len(replies) + 1)))
        self.assertEqual([self.stats("BACKEND")[name] for name in ("econ", "wretr", "wredis")], ["0"] * 3)

        members[0].kill()
        for count in range(1, 7):  # also before the checks have noticed
            with Resp(self.address) as client:
                self.assertEqual(client.ask("INCR", "n"), len(replies) + count)


if __name__ == "__main__":
    main()
