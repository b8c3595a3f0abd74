"""The observations of a drill, and the kept reports: known traffic through several proxies is found in
the observations and in the report, and a report reaches every proxy."""

import http.client
import json
import os
import signal
import socket
import xml.etree.ElementTree

from drill.drills import Drill, faults, running
from harness import QUORATE, TIME_FACTOR, Test, connect, main, slow, wait_until
from harness.cluster import ClusterTest
from harness.resp import Error, Resp


def get(proxy, path, token=None):
    status, body = proxy.get(path, token) if token else proxy.get(path)
    return json.loads(body) if status == 200 else None


def listed(proxy):
    return {row["number"]: row["verdict"] for row in get(proxy, "/api/v1/drills")["drills"]}


def report_of(number, padding=0):
    return json.dumps(
        {"format": 1, "number": number, "title": "a test", "verdict": "passed", "scenario": " " * padding}
    ).encode()


class Reporting:
    def keep(self, proxy, body, token=True):
        """Returns the status of POST /api/v1/drills, or 0 if the connection was closed."""
        host, port = proxy.admin.rsplit(":", 1)
        with open(os.path.join(self.folder, "quorate", f"admin-{port}.token")) as file:
            headers = {"Authorization": f"Bearer {file.read().strip()}"} if token else {}
        connection = http.client.HTTPConnection(host, int(port), timeout=20 * TIME_FACTOR)
        self.addCleanup(connection.close)
        try:
            connection.request("POST", "/api/v1/drills", body, headers)
            return connection.getresponse().status
        except (OSError, http.client.HTTPException):
            return 0

    def collect(self, proxy, number, reporters, brief=False, token=None):
        """Returns the observations once exactly these proxies have answered."""

        def attempt():
            found = get(proxy, f"/api/v1/drill/observations?number={number}&brief={int(brief)}", token)
            return found and [one["name"] for one in found["reporters"]] == reporters and found

        return wait_until(attempt, f"{reporters} to answer")

    def start_drill(self, proxy, *words):
        return self.spawn(
            [QUORATE, "drill", *words, "--yes", "--admin", proxy.admin],
            self.path("drill.log"),
            env=self.env,
            cwd=self.folder,
        )


class OneProxy(Reporting, Test):
    def test_the_observations_count_commands_and_errors_by_kind_and_name_the_client_hit_worst(self):
        proxy, servers = self.redis_pool(2)
        (dead,), (alive,) = self.keys_by_owner(proxy, servers, 1)
        with Resp(proxy.address()) as victim, Resp(proxy.address()) as other:
            victim.ask("CLIENT", "SETNAME", "app-7")
            other.ask("SET", alive, "before the drill")
            with Drill(proxy) as drill:
                self.collect(proxy, drill.number, ["-"])
                with Resp(proxy.address()) as early_canary:
                    self.assertIsInstance(early_canary.ask("QUORATE", "DRILL", "unknown"), Error)
                other.ask_all([("GET", alive)] * 100 + [("LPOP", alive)] * 3)
                drill.fault("dead", 600, backends=[servers[0].address])
                wait_until(lambda: proxy.backend_state(servers[0].address) != "up", "the ejection")
                for _ in range(20):
                    self.assertIsInstance(victim.ask("GET", dead), Error)
                brief = self.collect(proxy, drill.number, ["-"], brief=True)
            wait_until(lambda: not running(proxy), "the drill to end")
            self.collect(proxy, drill.number, ["-"])
            other.ask("GET", "after the drill")
        whole = self.collect(proxy, drill.number, ["-"], token=proxy.token())
        for found in (brief, whole):
            self.assertEqual([found["total"][name] for name in ("commands", "errors", "unknown")], [123, 20, 0])
        self.assertEqual(brief["events"], [])
        pool = whole["pools"]["p"]
        self.assertEqual(pool["errors_by_kind"], {"unavailable": 20, "client_wrongtype": 3})
        self.assertEqual((pool["worst"][0]["name"], pool["worst"][0]["errors"]), ("app-7", 20))
        self.assertIn(("noticed", servers[0].address), [(event["kind"], event["backend"]) for event in whole["events"]])

    @slow
    def test_only_the_token_shows_who_a_client_is(self):
        proxy, (server, _) = self.redis_pool(2)
        with Resp(proxy.address()) as victim:
            victim.ask("CLIENT", "SETNAME", "app-7")
            address = "%s:%d" % victim.socket.getsockname()
            drill = self.start_drill(proxy, "backend", server.address, "--for", "500ms", "--warm-up", "300ms")
            wait_until(lambda: victim.ask("DBSIZE") is not None and not drill.runs(), "the drill to end", 60)
        self.assertIn(f"app-7 ({address})", " ".join(drill.log().split()))
        (number,) = listed(proxy)
        for path in (
            f"/api/v1/drills/{number}",
            f"/drills/{number}.html",
            f"/api/v1/drill/observations?number={number}",
        ):
            self.assertIn(address, proxy.get(path, proxy.token())[1], path)
        for path in (
            f"/api/v1/drills/{number}",
            f"/drills/{number}.html",
            f"/api/v1/drill/observations?number={number}",
            f"/api/v1/drill/observations?number={number}&brief=1",
            "/api/v1/drills",
            "/api/v1/timeline",
            "/api/v1/status",
            "/api/v1/top",
            "/api/v1/history",
            "/metrics",
            "/readyz?verbose",
        ):
            status, body = proxy.get(path)
            self.assertEqual((status, "app-7" in body, address in body), (200, False, False), path)

    def test_a_slow_backend_shows_as_a_pause(self):
        proxy, (server,) = self.redis_pool(1)
        with Drill(proxy) as drill, Resp(proxy.address()) as client:
            self.collect(proxy, drill.number, ["-"])
            drill.fault("slow", 600, backends=[server.address], delay_ms=200)

            def pause():
                client.ask("GET", "k")
                return self.collect(proxy, drill.number, ["-"], True)["total"]["longest_pause_us"]

            wait_until(lambda: pause() >= 100_000, "a pause in the observations")

    def test_only_reports_are_kept_and_only_with_the_token(self):
        proxy, _ = self.redis_pool(1)
        self.assertEqual(self.keep(proxy, report_of(1), token=False), 401)
        for wrong in (b"", b"{}", b"[" * 60_000, report_of(0), report_of(2**64 - 1)):
            self.assertEqual(self.keep(proxy, wrong), 400)
        self.assertEqual(self.keep(proxy, report_of(1, 2_000_000)), 0)
        self.assertEqual(listed(proxy), {})
        large = report_of(41, 1_000_000)
        self.assertEqual(self.keep(proxy, large), 200)
        self.assertEqual(get(proxy, "/api/v1/drills/41"), json.loads(large))
        for path in ("drills/42", "drills/", "drills/../status", "drill/observations?number=41"):
            self.assertEqual(proxy.get(f"/api/v1/{path}")[0], 404, path)
        with Drill(proxy) as drill:
            self.assertEqual(drill.number, 42)

    def test_an_upload_that_stalls_gives_way_to_the_next_one(self):
        proxy, _ = self.redis_pool(1)
        with connect(proxy.admin) as stalled:
            stalled.sendall(b"POST /api/v1/drills HTTP/1.1\r\nContent-Length: 999999\r\n\r\n" + b" " * 200_000)
            stalled.settimeout(0.1)

            def is_closed():
                self.keep(proxy, report_of(1, 200_000))
                try:
                    return stalled.recv(1) == b""
                except socket.timeout:
                    return False
                except ConnectionResetError:
                    return True

            wait_until(is_closed, "the stalled upload to be closed")
        self.assertEqual(self.keep(proxy, report_of(1, 200_000)), 200)


@slow
class Cluster(Reporting, ClusterTest):
    def fleet(self):
        """Returns the voters a, b and c, and the observer o."""
        self.servers = [self.redis(), self.redis()]
        self.pool = {"backends": [server.address for server in self.servers]}
        voters = self.found("abc", self.pool)
        observer = self.join("o", voters, self.pool, role="observer")
        observer.proxy.wait_until_ready()
        return [*voters, observer]

    def send_pings(self, proxies):
        """Sends 10 commands to the first proxy, 100 to the second, and so on."""
        for place, one in enumerate(proxies):
            with Resp(one.proxy.address()) as client:
                client.ask_all([("PING",)] * 10 ** (place + 1))

    def test_every_proxy_reports_to_every_proxy_also_through_a_cut_and_without_the_leader(self):
        proxies = self.fleet()
        observer = proxies[3]
        with Drill(observer) as drill:
            self.collect(observer, drill.number, list("abco"))
            drill.fault("dead", 600, side_a=["a", "b", "o"], side_b=["c"])
            wait_until(lambda: faults(proxies[2]), "the cut")
            self.send_pings(proxies)
            for one in proxies:
                for brief in (True, False):
                    found = self.collect(one, drill.number, list("abco"), brief)
                    self.assertEqual((found["total"]["commands"], found["silent"]), (11110, []))
            drill.lift()
            leader = self.leader(proxies[:3])
            leader.kill()
            found = self.collect(observer, drill.number, [one.name for one in proxies if one is not leader])
            self.assertEqual(found["silent"], [leader.name])
            self.assertEqual(found["total"]["commands"], 11110 - 10 ** (proxies.index(leader) + 1))

    def test_an_observer_cannot_report_in_the_name_of_another_credential(self):
        pool = {"backends": [self.redis().address]}
        credentials = {name: {"secret": f"the secret of the {name}", "pools": ["p"]} for name in ("blog", "shop")}
        (voter,) = self.found("a", pool, credentials=credentials)
        for one in credentials.values():
            self.join("web", [voter], pool, role="observer", secret=None, observer_secret=one["secret"])
        with Drill(voter) as drill:
            self.assertEqual(self.collect(voter, drill.number, ["a", "blog/web", "shop/web"])["silent"], [])

    def test_the_report_has_the_traffic_of_all_proxies_and_every_proxy_keeps_it(self):
        proxies = self.fleet()
        with Drill(proxies[0]) as first:  # waits for the cluster version, and sends no report
            self.collect(proxies[0], first.number, list("abco"))
        wait_until(lambda: not any(running(one) for one in proxies), "the first drill to end")
        command = self.start_drill(
            proxies[3],
            "backend",
            self.servers[0].address,
            "--dead",
            "--for",
            "10m",
            "--warm-up",
            "300ms",
            "--junit",
            "drill.xml",
        )
        number = wait_until(lambda: faults(proxies[3]) and running(proxies[3]), "the fault")["number"]
        self.collect(proxies[3], number, list("abco"))
        self.send_pings(proxies)
        wait_until(lambda: all(one.state(self.servers[0].address) == "ejected" for one in proxies), "the ejection")
        command.signal(signal.SIGINT)
        wait_until(lambda: not command.runs(), "the command to end", 60)

        for one in proxies:
            wait_until(lambda: listed(one).keys() == {first.number, number}, f"the list of {one.name}")
            self.assertEqual(listed(one)[first.number], "abandoned")
        report = get(proxies[3], f"/api/v1/drills/{number}")
        self.assertEqual(report["reported_by"], list("abco"))
        clients = report["pools"][0]["clients"]
        self.assertEqual((clients["commands"], clients["errors"]), (11110, 0))
        self.assertEqual(sum(point["commands"] for point in clients["series"]), 11110)
        self.assertGreater(report["pools"][0]["canaries"]["commands"], 0)
        self.assertIn("ejected", [line["label"] for line in report["lines"]])
        suite = xml.etree.ElementTree.parse(self.path("drill.xml")).getroot()[0]
        self.assertEqual(int(suite.get("tests")), len(suite.findall("testcase")))

        voter = proxies[1]
        wait_until(lambda: get(voter, f"/api/v1/drills/{number}") == report, "the report at a voter")
        voter.end()
        with open(os.path.join(voter.data_dir, "drills", "77.json"), "w") as file:
            file.write("{damaged")
        voter.start()
        self.assertEqual(listed(voter).keys(), {first.number, number})
        shown = voter.cli("drill", "show", str(number)).stdout
        self.assertIn("11,110 commands; 0 errors", shown)
        self.assertIn(shown, command.log())

    def test_a_voter_that_has_missed_a_report_gets_it_at_the_next_drill(self):
        proxies = self.fleet()
        with Drill(proxies[0]):
            pass
        proxies[2].end()
        self.assertEqual(self.keep(proxies[0], report_of(50)), 200)
        proxies[2].start()
        with Drill(proxies[0]) as drill:
            self.assertEqual(drill.number, 51)
            wait_until(lambda: listed(proxies[2]).get(50) == "passed", "the missed report")


if __name__ == "__main__":
    main()
