"""Checks a TLS listener as testssl.sh would. quorate has its own record layer, so two implementations
talk to it: `openssl s_client` and gnutls-cli."""

import base64
import re
import ssl
import subprocess

import harness
from harness import HOST, connect, run, slow, wait_until
from harness.certificates import Authority
from harness.resp import encode
from relay.protocols import bulk
from tls.tls_listening import VERSIONS, ListenerTest, Resuming

# The name in GnuTLS: the name of TLS 1.3, and the end of OpenSSL's name for TLS 1.2.
CIPHERS = {
    "AES-128-GCM": ("TLS_AES_128_GCM_SHA256", "AES128-GCM-SHA256"),
    "AES-256-GCM": ("TLS_AES_256_GCM_SHA384", "AES256-GCM-SHA384"),
    "CHACHA20-POLY1305": ("TLS_CHACHA20_POLY1305_SHA256", "CHACHA20-POLY1305"),
}
TEXT = "".join(f"{number:07}," for number in range(5000))  # three records
ECHO = encode("ECHO", TEXT).decode()
ECHOED = f"${len(TEXT)}\n{TEXT}\n"


def only(version):
    return "-tls" + version.replace(".", "_")


class ProtocolTest(ListenerTest):
    def s_client_command(self, *options, profile="site"):
        return [
            "openssl",
            "s_client",
            "-connect",
            self.at[profile],
            "-CAfile",
            self.ca.ca,
            "-verify_return_error",
            "-groups",
            "X25519:P-256",
            *map(str, options),
        ]

    def s_client(self, *options, profile="site"):
        """Sends ECHO and QUIT. The result's stdout lacks the reply to QUIT."""
        done = run(*self.s_client_command("-brief", "-ign_eof", *options, profile=profile), stdin=ECHO + "quit\r\n")
        done.stdout = done.stdout.removesuffix("+OK\n")
        return done

    def gnutls(self, version, *options, cipher="AES-128-GCM", profile="site", stdin=ECHO):
        """Sends `stdin` and close_notify. The result's stderr has the report of gnutls-cli."""
        return run(
            "gnutls-cli",
            "--x509cafile",
            self.ca.ca,
            "--logfile",
            "/dev/stderr",
            "--priority",
            f"NORMAL:-VERS-ALL:+VERS-TLS{version}:-CIPHER-ALL:+{cipher}:-GROUP-ALL:+GROUP-X25519:+GROUP-SECP256R1",
            *options,
            "-p",
            self.port(profile),
            HOST,
            stdin=stdin,
        )

    def assert_echoed(self, done):
        """Both programs fail if the connection ends without close_notify."""
        self.assertTrue(done.returncode == 0 and done.stdout == ECHOED, done.stderr + done.stdout[:200])

    def assert_refused(self, done, alert):
        self.assertEqual(done.stdout, "")
        self.assertIn(alert, done.stderr)

    def wait_for_failures(self, reason, count):
        wait_until(
            lambda: self.proxy.metric("quorate_tls_handshake_failures_total", reason=reason) >= count,
            f"{count} failures with the reason {reason}",
        )

    def is_served(self, profile, context):
        try:
            return self.client(profile, context).ask("PING") == b"PONG"
        except (ssl.SSLError, ConnectionError, EOFError):
            return False

    def serve_both_keys(self):
        self.serve({"ECDSA": {}, "RSA": self.ca.issue(kind="rsa").profile()})


class Offers(ProtocolTest):
    @slow
    def test_every_cipher_carries_data_for_openssl_and_gnutls(self):
        self.serve_both_keys()
        for key in self.at:
            for cipher, (new, old) in CIPHERS.items():
                for version, option, name in (("1.3", "-ciphersuites", new), ("1.2", "-cipher", f"ECDHE-{key}-{old}")):
                    with self.subTest(key=key, cipher=name):
                        done = self.s_client(only(version), option, name, profile=key)
                        self.assert_echoed(done)
                        self.assertIn(f"Ciphersuite: {name}", done.stderr)
                        self.assert_echoed(self.gnutls(version, cipher=cipher, profile=key))

    def test_versions_below_min_version_are_refused(self):
        self.serve({"site": {}, "new": {"min_version": "1.3"}})
        for profile, option in (("site", "-tls1"), ("site", "-tls1_1"), ("new", "-tls1_2")):
            with self.subTest(profile=profile, option=option):
                self.assert_refused(
                    self.s_client(option, "-cipher", "ALL:@SECLEVEL=0", profile=profile), "alert protocol version"
                )
        self.wait_for_failures("version", 3)
        self.assert_echoed(self.s_client(profile="new"))

    def test_no_other_cipher_is_accepted(self):
        self.serve_both_keys()
        others = "ALL:COMPLEMENTOFALL:-ECDHE+AESGCM:-ECDHE+CHACHA20:@SECLEVEL=0"  # CBC, NULL, RSA key exchange …
        for key in self.at:
            for options in (
                ("-tls1_2", "-cipher", others),
                ("-tls1_3", "-ciphersuites", "TLS_AES_128_CCM_SHA256:TLS_AES_128_CCM_8_SHA256"),
            ):
                with self.subTest(key=key, options=options):
                    self.assert_refused(self.s_client(*options, profile=key), "alert handshake failure")
        self.wait_for_failures("cipher", 4)

    def test_ciphers_narrows_the_choice(self):
        self.serve({"site": {"ciphers": "TLS_AES_256_GCM_SHA384:ECDHE-ECDSA-AES256-GCM-SHA384"}})
        for version in VERSIONS:
            self.assert_echoed(self.gnutls(version, cipher="AES-256-GCM"))
            self.assert_refused(self.gnutls(version, cipher="AES-128-GCM"), "Handshake failed")

    def test_compression_is_not_chosen(self):
        self.serve()
        client = self.records("1.2")
        hello = client.hello()[9:]  # without the heads of the record and of the message
        suites = 35 + hello[34]
        methods = suites + 2 + int.from_bytes(hello[suites : suites + 2], "big")
        hello = hello[:methods] + b"\2\1\0" + hello[methods + 2 :]  # DEFLATE, or none
        client.socket.sendall(
            b"\x16\3\1" + (len(hello) + 4).to_bytes(2, "big") + b"\1" + len(hello).to_bytes(3, "big") + hello
        )
        with client.socket.makefile("rb") as file:
            answer = file.read(80)
        self.assertEqual((answer[0], answer[5]), (0x16, 2), "a ServerHello")
        self.assertEqual(answer[44 + answer[43] + 2], 0)

    def test_plain_text_gets_an_error_that_names_TLS(self):
        for protocol, request, error in (
            ("redis", encode("SET", "k", "v"), b"-ERR "),
            ("memcached", b"set k 0 0 1\r\nv\r\n", b"SERVER_ERROR "),
        ):
            self.serve(protocol=protocol)
            with self.subTest(protocol), connect(self.at["site"]) as plain, plain.makefile("rb") as file:
                plain.sendall(request)
                self.assertRegex(file.readline(), b"^" + error + b".*TLS.*\r\n")
                self.wait_for_failures("not_tls", 1)

    def test_clients_says_which_certificates_are_let_in(self):
        self.serve(
            {"open": {"clients": "none"}, "optional": {"clients": "optional"}, "required": {"clients": "required"}}
        )
        all_modes = set(self.at)
        for name, certificate, modes in (
            ("no certificate", None, {"open", "optional"}),
            ("good", self.ca.issue("app"), all_modes),
            ("by an intermediate", self.ca.intermediate().issue("app"), all_modes),
            ("foreign", Authority(self.folder).issue("app"), {"open"}),
            ("expired", self.ca.issue("app", days=(-2, -1)), {"open"}),
            ("not valid yet", self.ca.issue("app", days=(1, 2)), {"open"}),
            ("only for servers", self.ca.issue("app", usages=["server"]), {"open"}),
        ):
            for version in VERSIONS:
                with self.subTest(certificate=name, version=version):
                    context = self.context(certificate, version)
                    self.assertEqual({mode for mode in self.at if self.is_served(mode, context)}, modes)
        for reason, count in (("no_certificate", 2), ("untrusted", 4), ("expired", 8)):
            self.wait_for_failures(reason, count)


class RecordLayer(ProtocolTest):
    def setUp(self):
        super().setUp()
        self.serve()

    def converse(self, *options):
        """Returns a running s_client that shows all messages, and a function that types a line and
        waits for a text."""
        child = self.spawn(
            self.s_client_command("-brief", "-msg", *options),
            self.path(f"s_client-{len(self.children)}"),
            stdin=subprocess.PIPE,
        )
        self.addCleanup(child.process.stdin.close)

        def say(line, awaited):
            before = child.log().count(awaited)
            child.process.stdin.write(line.encode() + b"\r\n")
            child.process.stdin.flush()
            wait_until(lambda: child.log().count(awaited) > before, awaited)

        say("ping", "+PONG")
        return child, say

    def test_keys_are_updated_in_one_direction_or_in_both(self):
        for suite, _ in CIPHERS.values():
            with self.subTest(suite):
                child, say = self.converse("-ciphersuites", suite)
                for letter, answers in (("k", 0), ("K", 1), ("K", 2), ("k", 2)):
                    say(letter, "KEYUPDATE")
                    say("ping", "+PONG")
                    self.assertEqual(len(re.findall(r"<<< .*KeyUpdate", child.log())), answers)

    def test_gnutls_updates_its_keys(self):
        done = self.gnutls("1.3", "--inline-commands", stdin="ping\r\n^rekey^\nping\r\n^rekey^\nping\r\n")
        self.assertEqual((done.returncode, done.stdout), (0, "+PONG\n" * 3), done.stderr)
        self.assertEqual(done.stderr.count("Rekey was completed"), 2)

    def test_renegotiation_is_refused(self):
        child, say = self.converse("-tls1_2")
        say("R", "RENEGOTIATING")
        wait_until(lambda: not child.runs(), "s_client to give up")
        self.assertEqual(len(re.findall(r"<<< .*ServerHello$", child.log(), re.M)), 1)
        self.assertRegex(child.log(), r"<<< .*Alert")

    def test_records_keep_to_max_fragment_length(self):
        self.on_server("SET", "k", TEXT)
        for version in VERSIONS:
            with self.subTest(version):  # both programs refuse a longer record
                self.assert_echoed(self.s_client(only(version), "-maxfraglen", 512))
                self.assert_echoed(self.gnutls(version, "--recordsize", 1024, stdin="get k\r\n"))

    def test_padded_records_are_understood(self):
        for block in (7, 512, 16384):
            self.assert_echoed(self.s_client("-tls1_3", "-record_padding", block))

    def test_early_data_is_neither_offered_nor_executed(self):
        ticket = self.path("ticket")
        self.assert_echoed(self.s_client("-tls1_3", "-sess_out", ticket))
        self.assertIn("Max Early Data: 0\n", run("openssl", "sess_id", "-in", ticket, "-text", "-noout").stdout)
        permit_early_data(ticket)
        done = run(
            *self.s_client_command("-ign_eof", "-sess_in", ticket, "-early_data", self.write("early", "incr n\r\n")),
            stdin="incrby n 10\r\nquit\r\n",
        )
        self.assertIn("Early data was rejected", done.stdout)
        self.assertEqual(self.on_server("GET", "n"), b"10")

    def test_a_flipped_bit_in_any_byte_of_a_record_ends_the_connection(self):
        for version, overhead in (("1.2", 29), ("1.3", 22)):
            command = b"incr n\r\n"
            for place in range(overhead + len(command)):
                client = self.records(version).begin()
                record = bytearray(client.seal(command))
                record[place] ^= 1 << place % 8
                client.socket.sendall(record + client.seal(command))
                client.wait_for_end()
        self.assertEqual(self.client().ask("INCR", "n"), 1)
        self.wait_for_failures("bad_record", 40)

    def test_a_replayed_dropped_or_cut_record_is_not_executed(self):
        for version in VERSIONS:
            for name, attack in (
                ("replayed", lambda first, second, third: first + second),
                ("dropped", lambda first, second, third: third),
                ("cut", lambda first, second, third: second[:-1]),
            ):
                with self.subTest(version=version, record=name):
                    client, key = self.records(version).begin(), name + version
                    records = [client.seal(encode("INCR", key)) for _ in range(3)]
                    client.socket.sendall(records[0])
                    self.assertEqual(client.read(4), b":1\r\n")
                    client.socket.sendall(attack(*records))
                    client.wait_for_end()
                    self.assertEqual(self.client().ask("GET", key), b"1")

    def test_records_may_be_split_and_joined_anywhere(self):
        other = self.client()
        for version in VERSIONS:
            for step in (1, 7, 4099):
                client = self.records(version)

                def send(data, client=client, step=step):
                    for begin in range(0, len(data), step):
                        client.socket.sendall(data[begin : begin + step])
                        other.ask("PING")  # the only worker has had a turn to read the piece

                with self.subTest(version=version, step=step):
                    value = TEXT.encode()[: step * 10]
                    request = encode("ECHO", value)
                    send(client.shake_hands(send) + client.seal(request[:9]) + client.seal(request[9:] + b"quit\r\n"))
                    self.assertEqual(client.read(), bulk(value) + b"+OK\r\n")


def permit_early_data(path):
    """Rewrites a session file of OpenSSL as if the server had allowed early data."""
    with open(path) as file:
        first, *middle, last = file.read().splitlines()
    fields, place = base64.b64decode("".join(middle))[4:], 0
    while place < len(fields) and fields[place] < 0xAF:  # DER; the field [15] is max_early_data
        length, head = fields[place + 1], 2
        if length > 0x80:
            head += length - 0x80
            length = int.from_bytes(fields[place + 2 : place + head], "big")
        place += head + length
    fields = fields[:place] + b"\xaf\4\2\2\x40\0" + fields[place:]
    with open(path, "w") as file:
        file.write(
            f"{first}\n{base64.encodebytes(bytes([0x30, 0x82, *len(fields).to_bytes(2, 'big')]) + fields).decode()}{last}\n"
        )


class Tickets(ProtocolTest):
    def tickets(self, profile="site", certificate=None):
        clients = [self.client(profile, self.context(certificate, version)) for version in VERSIONS]
        for client in clients:
            self.assertEqual((client.ask("PING"), client.socket.session_reused), (b"PONG", False))
        return [Resuming(client) for client in clients]

    def resumed(self, tickets, profile="site"):
        clients = [self.client(profile, ticket) for ticket in tickets]
        for client in clients:
            self.assertEqual(client.ask("PING"), b"PONG")
        return [client.socket.session_reused for client in clients]

    def test_every_worker_accepts_a_ticket_also_after_a_reload(self):
        self.serve(workers=4)
        tickets = self.tickets()
        self.assertEqual(self.resumed(tickets * 8), [True] * 16)
        self.reload()
        self.assertEqual(self.resumed(tickets * 8), [True] * 16)

    def test_gnutls_resumes(self):
        self.serve()
        for version in VERSIONS:
            done = self.gnutls(version, "--resume", "--waitresumption")
            self.assert_echoed(done)
            self.assertIn("This is a resumed session", done.stdout + done.stderr)

    def test_a_ticket_is_not_accepted_by_another_profile(self):
        self.serve({"site": {}, "twin": {}, "strict": {"clients": "required"}})
        tickets = self.tickets()
        self.assertEqual(self.resumed(tickets, "twin"), [False, False])
        self.assert_useless(tickets, "strict")

    def test_a_ticket_does_not_outlast_its_ca(self):
        self.serve({"site": {"clients": "required"}})
        tickets = self.tickets(certificate=self.ca.issue("app"))
        self.assertEqual(self.resumed(tickets), [True, True])
        self.reload(self.ca.ca, Authority(self.folder, "another CA").ca)
        self.assert_useless(tickets)

    def test_a_ticket_does_not_outlast_an_intermediate_of_its_client(self):
        self.env.update(self.set_clock("proxy", 0))
        self.serve({"site": {"clients": "required"}})
        tickets = self.tickets(certificate=self.ca.intermediate(days=(-1, 1)).issue("app"))
        self.assertEqual(self.resumed(tickets), [True, True])
        self.set_clock("proxy", 2 * 86400)  # OpenSSL reads time(), which does not move: a full handshake works
        self.assertEqual(self.resumed(tickets), [False, False])

    def test_a_ticket_without_a_certificate_is_useless_once_one_is_required(self):
        self.serve({"site": {"clients": "optional"}})
        tickets = self.tickets()
        self.reload('"optional"', '"required"')
        self.assert_useless(tickets)

    def assert_useless(self, tickets, profile="site"):
        for ticket in tickets:
            self.assertFalse(self.is_served(profile, ticket))


if __name__ == "__main__":
    harness.main()
