"""The page on the admin port and the HTML report of a drill, in Debian's chromium."""

import json
import os
import re
import unittest

import harness
from drill.drills import Drill, running
from harness import HOST, QUORATE, free_port, run, slow, wait_until
from harness.browser import Browser, Tab
from harness.cluster import ClusterTest
from harness.resp import Resp

MARKUP = "<img/src=x/onerror=alert(1)><b/id=planted>&amp;'\""
# Adds markup and a long word to every text of every answer, except for the words that the page
# compares or sends back. The configuration accepts no such names, but another release might.
SPOIL_ANSWERS = """{
  const parse = JSON.parse;
  const kept = new Set(['state', 'severity', 'level', 'outcome', 'stage', 'role']);
  JSON.parse = text => parse(text, function (key, value) {
    const isKept = kept.has(key) || (key === 'name' && this.backends) || key === 'pool';
    return typeof value === 'string' && !isKept ? value + %s : value;
  });
}""" % json.dumps(
    MARKUP + "W" * 120
)
# Returns the visible elements that reach beyond the right edge of the window.
TOO_WIDE = """[document.documentElement.scrollWidth > innerWidth && 'the document',
  ...[...document.querySelectorAll('body *')].filter(e => e.getBoundingClientRect().right > innerWidth + 1)
    .map(e => e.outerHTML.slice(0, 100))].filter(Boolean).slice(0, 5)"""

browser = None


def setUpModule():
    global browser
    browser = Browser()
    unittest.addModuleCleanup(browser.close)


class PageTest(ClusterTest):
    def open(self, url):
        tab = Tab(browser, url)
        self.addCleanup(tab.close)
        return tab

    def page(self, proxy):
        tab = self.open(f"http://{proxy.admin}/")
        tab.wait_for("#backends-view")
        return tab

    def check_sound(self, tab):
        """Checks the layout at both widths, and that the page has run no markup and had no error."""
        for width in (360, 1600):
            tab.resize(width)
            self.assertEqual(tab.run(TOO_WIDE), [], width)
        self.assertEqual(tab.run("document.querySelectorAll('img, #planted').length"), 0)
        self.assertNotRegex(tab.text("body"), r"\b(undefined|NaN|null|Infinity)\b|\[object")
        self.assertEqual(tab.errors(), [])

    def wait_for_updates(self, tab):
        """Waits until the page has fetched and drawn the status at least once more."""
        tab.run("performance.clearResourceTimings()")
        fetched = "performance.getEntriesByType('resource').filter(e => e.name.endsWith('/status')).length"
        wait_until(
            lambda: tab.run(f"new Promise(done => setTimeout(() => done({fetched}), 100))") >= 2, "two updates", 40
        )

    @slow
    def test_the_sentence_follows_the_servers_and_the_members(self):
        servers = [self.redis() for _ in range(3)]
        members = self.found(
            "abc",
            {
                "consistency": "quorum",
                "replicas": 3,
                "backends": [{"address": server.address, "zone": f"zone-{i}"} for i, server in enumerate(servers)],
            },
        )
        tab = self.page(members[0])
        tab.wait_for("#sentence", "All is well")
        tab.wait_for("#cluster-view", "leads", "leader", "voter")
        tab.wait_for("#backends-view", "zone-0", "zone-2", "in use")
        client = Resp(members[0].proxy.address())
        wait_until(lambda: client.ask_all([["GET", "k"]] * 100) and tab.texts("#pools .highest"), "a curve")
        tab.wait_for("#pools-span", "all 3 proxies")
        self.assertRegex(tab.texts("#pools .y-axis")[0], r"^[\d.K]+\s+[\d.K]+\s+0$")
        self.assertRegex(tab.text("#pools .x-axis"), r"\d\d:\d\d")
        wait_until(
            lambda: tab.texts("#cluster td:last-child") == [str(members[0].member_status()["epoch"])] * 3,
            "all members at one epoch",
        )
        self.check_sound(tab)

        servers[0].kill()
        servers[1].kill()
        tab.wait_for("#sentence", "p refuses", "2 of 3")
        wait_until(
            lambda: tab.text("#sentence").strip() == members[0].proxy.status()["incidents"]["headline"],
            "the sentence of the status",
        )
        self.assertIn("p refuses", tab.run("document.title"))
        tab.wait_for("#incidents .command", "quorate ")
        tab.wait_for(".backend.down", servers[0].address, servers[1].address, "since")
        tab.wait_for("#timeline", servers[0].address)
        members[2].kill()
        tab.wait_for("#cluster .state.down", "down")
        tab.wait_for("#pools-span", "2 of 3 proxies; missing: c")
        tab.run("document.querySelector('.backend').click()")
        tab.wait_for("#server", "each key to 3 servers", "No numbers from the server")
        self.check_sound(tab)

    @slow
    def test_the_page_says_that_it_is_old_and_recovers(self):
        proxy, servers = self.redis_pool(1)
        tab = self.page(proxy)
        self.assertEqual(tab.run("try { document.body.innerHTML = 'x' } catch (error) { error.name }"), "TypeError")
        proxy.end()
        tab.wait_for("#sentence", "The proxy does not answer")
        tab.wait_for("#old", "Old data")
        self.assertIn(servers[0].address, tab.text("#backends-view"))
        again = self.quorate_with(proxy.config)
        tab.wait_for("#sentence", "All is well")
        self.assertTrue(tab.run("document.getElementById('old').hidden"))
        again.freeze()
        tab.wait_for("#health", "The proxy does not answer", "no answer within")

    @slow
    def test_a_click_on_a_server_shows_its_memory_keys_evictions_replication_and_history(self):
        primary, replica = (
            self.redis(
                "--maxmemory", "64mb", "--repl-diskless-sync-delay", "0", "--dir", self.folder, "--dbfilename", name
            )
            for name in "ab"
        )
        (member,) = self.found("a", {"consistency": "async", "backends": [[primary.address, replica.address]]})
        tab = self.page(member)
        tab.wait_for("#backends .group h4", "shard-0")
        tab.wait_for("#backends .group", primary.address, replica.address, "of 64 MiB")
        wait_until(lambda: tab.click(".backend") or tab.run("location.hash"), "a click that hits the server")
        tab.wait_for("#server .facts", "of 64 MiB", "Keys", "policy noeviction")
        tab.wait_for("#server .replication", "replica, in sync", "primary of")
        self.assertEqual(len(tab.texts("#server .x-axis")), 6)
        tab.click("#server .canvas")
        tab.wait_for("#server .highest", "at ")
        self.check_sound(tab)
        tab.tab_to("#server .replication a")
        tab.press("Enter")
        tab.wait_for("#server .replication", f"replica of {primary.address}, link up")
        tab.press("Escape")
        wait_until(lambda: tab.run("!document.getElementById('server').open && !location.hash"), "the view to close")

    def test_a_pool_with_lists_shows_the_bytes_saved_and_the_decode_errors(self):
        server = self.redis()
        proxy = self.quorate(
            {
                "p": {"backends": [server.address], "compress_prefixes": [""]},
                "bare": {"backends": [self.redis().address]},
            }
        )
        with Resp(server.address) as direct, Resp(proxy.address()) as client:
            direct.ask("SET", "bad", b"\xf5QV\1\1")
            client.ask_all([("SET", "k", "v" * 20480), ("SET", "short", "v" * 1000), ("GET", "bad")])
        tab = self.page(proxy)
        self.assertEqual(
            tab.texts("#pools .values"), ["since the start: 20 KiB saved of 21 KiB written, 1 decode error"]
        )
        self.check_sound(tab)

    @slow
    def test_the_hit_rate_is_shown_and_with_the_token_the_line_for_a_hot_key(self):
        proxy, (server,) = self.redis_pool(
            1,
            lease_prefixes=["l:"],
            near_cache_prefixes=["n:"],
            near_cache_admit_after=1,
            near_cache_max_staleness="10s",
        )
        with Resp(proxy.address()) as client:
            client.ask_all([("MGET", "l:1"), ("SET", "l:1", 1), ("SET", MARKUP, 1), *[("GET", MARKUP)] * 5000])
            wait_until(lambda: client.ask("GET", "n:1") or proxy.metric("quorate_near_cache_hits_total"), "a hit")
        tab = self.page(proxy)
        self.assertRegex(tab.text("#pools .near-cache"), r"hit rate .*[1-9][\d.]* % since the start")
        self.assertIn("0 waits; fills: 1 stored, 0 dropped", tab.text("#pools .leases"))
        tab.tab_to("#keys-view button")
        tab.press("Enter")
        tab.type("#token", proxy.token())
        tab.press("Enter")
        tab.wait_for("#keys-view", server.address, 'near_cache_prefixes = ["n:", "', "up to 10s old")
        self.check_sound(tab)

    @slow
    def test_the_slow_log_shows_keys_and_clients_only_with_the_token(self):
        proxy, (server,) = self.redis_pool(1, slowlog_log_slower_than="0s")
        with Resp(proxy.address()) as client:
            client.ask_all([("CLIENT", "SETNAME", "checkout"), ("STRLEN", MARKUP + "W" * 200)])
        tab = self.page(proxy)
        tab.wait_for("#slowlog", "strlen", "server ", server.address, f"only of proxy {proxy.admin}")
        self.assertNotRegex(tab.text("#slowlog"), "checkout|onerror")
        tab.tab_to("#keys-view button")
        tab.press("Enter")
        tab.type("#token", proxy.token())
        tab.press("Enter")
        tab.wait_for("#slowlog", "checkout", "onerror")
        self.check_sound(tab)

    def test_the_keyboard_finds_a_key_and_updates_take_nothing_away(self):
        proxy, servers = self.redis_pool(3, on_eject="rehash", hash_tag="{}")
        tab = self.page(proxy)
        for key in ["user:1", "a b+c&d=#%", "cart:{7}:é", MARKUP]:
            tab.type("#key", key)
            tab.wait_for("#where", key)
            done = run(QUORATE, "ring", "where", key, "--admin", proxy.admin, "-o", "json")
            address = json.loads(done.stdout)[0]["address"]
            self.assertEqual(tab.texts("#where .holder"), [address])
        target = re.search(r"The key goes to ([\d.:]+),", tab.text("#where")).group(1)

        tab.resize(360, 400)
        tab.run(
            """getSelection().selectAllChildren(document.querySelector('#backends-view code'));
                   document.getElementById('ring').scrollIntoView()"""
        )
        top = "Math.round(document.getElementById('ring').getBoundingClientRect().top)"
        before = tab.run(top)
        next(server for server in servers if server.address == address).kill()
        tab.wait_for("#where .holder", target)
        tab.wait_for("#incidents", address)
        self.assertEqual(tab.run("[getSelection().toString(), document.activeElement.id]"), [servers[0].address, "key"])
        self.assertAlmostEqual(tab.run(top), before, delta=2)
        self.check_sound(tab)

    @slow
    def test_of_1000_backends_the_sick_come_first_and_the_page_stays_small(self):
        server = self.redis()
        backends = [{"address": server.address, "name": f"server-{i}", "zone": f"zone-{i % 3}"} for i in range(1000)]
        for sick in (500, 998):
            backends[sick]["address"] = f"{HOST}:{free_port()}"
        proxy = self.quorate({"p": {"backends": backends, "probe_interval": "20s", "probe_timeout": "20s"}}, workers=1)
        tab = self.page(proxy)
        tab.wait_for("#backends-count", "1,000 backends, 2 need attention")
        self.assertEqual(tab.texts(".backend code")[:2], [backends[500]["address"], backends[998]["address"]])
        tab.wait_for("#ring-view", "1,000")
        self.assertLess(tab.run("document.querySelectorAll('*').length"), 2000)
        self.check_sound(tab)

        shown = len(tab.texts(".backend"))
        tab.tab_to("#backends .more")
        tab.press("Enter")
        wait_until(lambda: len(tab.texts(".backend")) > shown, "more backends")
        self.wait_for_updates(tab)
        self.assertTrue(tab.run("document.activeElement.matches('#backends .more')"))
        tab.type("#filter", "SERVER-777")
        tab.wait_for("#backends-count", "1 found")
        self.assertIn("server-777", tab.text(".backend"))

    @slow
    def test_a_drill_is_shown_and_stopped_and_no_name_becomes_markup(self):
        servers = [self.redis() for _ in range(2)]
        proxy = self.quorate(
            {
                "p": {
                    "backends": [
                        {"address": server.address, "name": f"{i}{MARKUP}", "zone": MARKUP}
                        for i, server in enumerate(servers)
                    ]
                }
            }
        )
        tab = self.page(proxy)
        with Drill(proxy, title=f"title {MARKUP}", by=f"by {MARKUP}") as drill:
            drill.fault("dead", 600, backends=[servers[0].address])
            tab.wait_for(
                "#running",
                f"Drill {drill.number} is running",
                f"title {MARKUP}",
                f"by {MARKUP}",
                servers[0].address,
                "quorate drill stop",
            )
            tab.wait_for("#incidents", f"caused by drill {drill.number}")
            tab.wait_for("#backends-view", f"0{MARKUP}")
            self.assertEqual(tab.texts(".stop"), [])
            self.check_sound(tab)

            tab.tab_to("#running button")
            tab.press("Enter")
            tab.type("#token", "wrong")
            tab.press("Enter")
            tab.wait_for("#token-problem", "refuses this token")
            tab.type("#token", proxy.token())
            tab.press("Enter")
            tab.wait_for(".stop", "Stop the drill")
            self.assertEqual(tab.run("[localStorage.length, document.cookie]"), [0, ""])
            tab.tab_to(".stop")
            tab.press("Enter")
            wait_until(lambda: running(proxy) is None, "the drill to stop")
        tab.wait_for("#sentence", "All is well")

        client = Resp(proxy.address())

        def key_is_shown():
            client.ask_all([["SET", MARKUP, "x" * 100_000], *[["STRLEN", MARKUP]] * 300])
            return tab.text("#keys-view").count("onerror=alert(1)") >= 2

        wait_until(key_is_shown, "a hot and large key", 60)
        self.assertEqual([error for error in tab.errors() if "401" not in error], [])

    @slow
    def test_no_text_of_any_answer_becomes_markup_or_breaks_the_layout(self):
        servers = [self.redis() for _ in range(4)]
        (member,) = self.found(
            "a",
            {
                "consistency": "quorum",
                "replicas": 3,
                "backends": [{"address": server.address, "zone": "z"} for server in servers],
            },
        )
        tab = self.open("about:blank")
        tab.call("Page.addScriptToEvaluateOnNewDocument", source=SPOIL_ANSWERS)
        tab.go(f"http://{member.admin}/")
        with Drill(member):
            servers[0].kill()
            tab.type("#key", "k")
            for part in (
                "identity",
                "incidents",
                "running",
                "pools-view",
                "backends-view",
                "where",
                "ring-view",
                "proxies-view",
                "cluster-view",
                "timeline-view",
                "drills-view",
            ):
                tab.wait_for(f"#{part}", MARKUP)
            self.check_sound(tab)

    @slow
    def test_the_report_of_a_drill_is_one_file_with_plots(self):
        proxy, servers = self.redis_pool(2)
        scenario = self.write(
            "drill.toml",
            f"""
            title = {json.dumps(MARKUP)}
            [[step]]
            backend = "{servers[0].address}"
            dead = true
            for = "1s"
            """,
        )
        client = Resp(proxy.address())
        client.ask("CLIENT", "SETNAME", MARKUP)
        command = self.spawn(
            [
                QUORATE,
                "drill",
                "run",
                scenario,
                "--yes",
                "--warm-up",
                "1s",
                "--max-lost",
                "0",
                "--out",
                self.folder,
                "--admin",
                proxy.admin,
            ],
            self.path("drill.log"),
            env=self.env,
        )
        wait_until(
            lambda: client.ask_all([["GET", f"k{i}"] for i in range(20)]) and not command.runs(), "the drill to end", 90
        )
        self.assertTrue(os.path.exists(self.path("drill-1.json")), command.log())
        with open(self.path("drill-1.json")) as file:
            report = json.load(file)

        tab = self.open("file://" + self.path("drill-1.html"))
        text = tab.text("main").replace("\xa0", " ")
        (pool,) = report["pools"]
        for sentence in [
            report["title"],
            report["verdict"].upper(),
            *report["reasons"],
            *(one["text"] for one in report["lines"] + pool["lines"] + report["events"]),
            *(one["found"] for one in pool["expectations"]),
        ]:
            self.assertIn(" ".join(sentence.split()), text)
        self.assertIn(MARKUP, tab.text("h1"))
        self.assertEqual(tab.texts(".plots h3"), ["Real clients", "Canaries"])
        self.assertEqual(
            tab.run("[...document.querySelectorAll('.fault')].filter(e => e.getBBox().width > 0).length"), 6
        )
        self.assertEqual(tab.run("performance.getEntriesByType('resource').length"), 0)
        self.check_sound(tab)
        colours = []
        for scheme, media in [("light", ""), ("dark", ""), ("dark", "print")]:
            tab.prefer(scheme, media)
            colours.append(tab.run("getComputedStyle(document.body).color"))
        self.assertEqual((colours[0] == colours[1], colours[0] == colours[2]), (False, True))

        # The page links to the same report, which does not say who the clients are.
        tab = self.page(proxy)
        tab.wait_for("#drills-view a", MARKUP)
        tab.go(tab.run("document.querySelector('#drills-view a').href"))
        served = tab.text("main").replace("\xa0", " ")
        (client_data,) = [line["client_data"] for line in pool["lines"] if "client_data" in line]
        self.assertIn(MARKUP, client_data)
        text = text.replace(f"; {client_data}", "")
        self.assertEqual(
            *(
                [
                    line
                    for line in one.splitlines()
                    if "127." not in line and "drill show" not in line and "hidden" not in line
                ]
                for one in (served, text)
            )
        )
        self.check_sound(tab)


if __name__ == "__main__":
    harness.main()
