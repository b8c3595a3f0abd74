"""What the metrics, `quorate status` and `quorate top` show about compressed and encrypted values."""

import hmac
import json

import harness
from codec.codec_samples import KEY, MAGIC, POLICIES, document
from harness.resp import Error, Resp
from status.incident_checks import IncidentTest, wait_until

KEY_ID = hmac.digest(KEY, b"quorate key id", "sha256")[:4].hex()


class Shown(IncidentTest):
    def test_all_show_the_bytes_saved_and_the_decode_errors_of_pools_with_lists(self):
        server = self.redis()
        proxy = self.quorate(
            {"p": {"backends": [server.address], **POLICIES}, "bare": {"backends": [self.redis().address]}}
        )
        for number in range(8):  # several connections, for both workers
            with Resp(proxy.address()) as client:
                client.ask_all([("SET", f"{prefix}{number}", document(4096)) for prefix in ("z:", "s:", "other:")])
        with Resp(server.address) as direct, Resp(proxy.address()) as client:
            stored = sum(direct.ask("STRLEN", f"z:{number}") for number in range(8))
            direct.ask_all(
                [
                    ("COPY", "s:0", "s:copied"),
                    ("SET", "s:plain", "v"),
                    ("SET", "z:bad", MAGIC + b"\1"),
                    ("SETRANGE", "s:1", 5, "none"),
                ]
            )
            for key in ["z:bad"] + 2 * ["s:copied"] + 3 * ["s:1"] + 4 * ["s:plain"]:
                self.assertIsInstance(client.ask("GET", key), Error)
        errors = {"malformed": 1, "not_authentic": 2, "unknown_key": 3, "not_encrypted": 4}

        self.assertEqual(
            {
                name: value
                for name, value in proxy.metrics().items()
                if name.startswith(("quorate_compression", "quorate_value"))
            },
            {
                'quorate_compression_input_bytes_total{pool="p"}': 32768,
                'quorate_compression_output_bytes_total{pool="p"}': stored,
                **{
                    f'quorate_value_decode_errors_total{{pool="p",reason="{reason}"}}': count
                    for reason, count in errors.items()
                },
            },
        )
        values = {
            "p": {"compression_input_bytes": 32768, "compression_output_bytes": stored, "decode_errors": errors},
            "bare": None,
        }
        self.assertEqual({pool["name"]: pool.get("values") for pool in proxy.status()["pools"]}, values)
        wait_until(
            lambda: {pool["name"]: pool.get("values") for pool in json.loads(proxy.get("/api/v1/top")[1])["pools"]}
            == values,
            "the next report of the workers",
        )

        table = (
            rf"(?m)^POOL +WRITTEN-SINCE-START +SAVED-BY-COMPRESSION +DECODE-ERRORS\np +32\.0KiB +{(32768 - stored) / 1024:.1f}KiB \(\d\d%\) +"
            r"1 malformed, 2 not_authentic, 3 unknown_key, 4 not_encrypted\n\n"
        )
        self.assertRegex(self.ok(self.cli(proxy, "top")), table)
        status = self.ok(self.cli(proxy, "status"))
        self.assertRegex(status, table)
        self.assertRegex(
            status,
            rf'(?m)^POOL +PREFIX +FEATURE +STAGE +KEY-IDS\np +"z:" +compress +on +-\np +"s:" +encrypt +strict +{KEY_ID}\n\n',
        )
        self.assertRegex(
            status, r"(?m)^p +DEGRADED +cannot decode some stored values .*malformed\n( +also, .*\n){3} +next: "
        )

    def test_a_proxy_without_lists_shows_nothing_of_them(self):
        proxy, _ = self.redis_pool(1)
        self.assertNotRegex(proxy.get("/metrics")[1], "quorate_compression|quorate_value|quorate_lease|quorate_near")
        for command in ("status", "top"):
            self.assertNotRegex(self.ok(self.cli(proxy, command)), "PREFIX|SAVED|LEASE-WAITS|NEAR|rolls out")


if __name__ == "__main__":
    harness.main()
