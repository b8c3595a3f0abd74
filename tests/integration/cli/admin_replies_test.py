"""The command line with wrong replies of the admin port, and with a list of addresses."""

import json

import harness
from harness import QUORATE, Test, run, slow
from harness.fakes import Speaks


class AdminReplies(Test):
    def answering(self, body):
        fake = Speaks(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))
        self.addCleanup(fake.close)
        return fake.address

    @slow
    def test_a_wrong_reply_ends_a_command_with_an_error(self):
        for body in b'{"ok":true}', b"<html>", b'{"pools":[1],"cluster":2,"members":[3]}':
            admin = self.answering(body)
            for words in (
                "status",
                "backend list",
                "pool list",
                "member list",
                "backend orphans",
                "top",
                "health",
                "ring show",
                "drill list",
                "pool export",
                "top -o json",
                "drill show 1",
            ):
                done = run(QUORATE, *words.split(), "--admin", admin)
                self.assertIn(done.returncode, (1, 4), (words, body, done.stderr))
                self.assertEqual(done.stdout, "")
                self.assertRegex(done.stderr, "^quorate: ")

    def test_the_error_names_the_field_that_is_wrong(self):
        status = self.redis_pool(1)[0].status()
        self.assertEqual(
            run(QUORATE, "pool", "list", "--admin", self.answering(json.dumps(status).encode())).returncode, 0
        )
        status["pools"][0]["backends"][0]["weight"] = "heavy"
        done = run(QUORATE, "status", "--admin", self.answering(json.dumps(status).encode()))
        self.assertEqual((done.returncode, done.stdout), (1, ""))
        self.assertIn(".pools[].backends[].weight is not a whole number", done.stderr)

    def test_the_first_address_at_which_a_proxy_answers_is_used(self):
        proxy, _ = self.redis_pool(1)
        cut_short = Speaks(b"HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\no", 1)
        self.addCleanup(cut_short.close)
        admins = ",".join(
            [f"{harness.HOST}:1", self.answering(b'{"ok":true}'), cut_short.address, proxy.admin, f"{harness.HOST}:1"]
        )
        for words in "status", "member list", "backend orphans", "reload", "pool unpause", "health", "drill list":
            done = run(QUORATE, *words.split(), "--admin", admins, env=self.env)
            self.assertEqual(done.returncode, 0, (words, done.stderr))


if __name__ == "__main__":
    harness.main()
