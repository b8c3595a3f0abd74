"""The command line with wrong replies of the admin port, and with a list of addresses."""

import harness
from fakes import Speaks
from harness import QUORATE, Test, run


class AdminReplies(Test):
    def answering(self, body):
        fake = Speaks(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))
        self.addCleanup(fake.close)
        return fake.address

    def test_a_wrong_reply_ends_a_command_with_an_error(self):
        for body in b'{"ok":true}', b"<html>", b'{"pools":[1],"cluster":2,"members":[3]}':
            admin = self.answering(body)
            for words in ("status", "backend list", "pool list", "member list", "backend strays", "top", "health",
                          "ring show", "drill list", "pool export"):
                done = run(QUORATE, *words.split(), "--admin", admin)
                self.assertIn(done.returncode, (1, 4), (words, body, done.stderr))
                self.assertEqual(done.stdout, "")
                self.assertIn(admin, done.stderr)

    def test_the_first_address_at_which_a_proxy_answers_is_used(self):
        proxy, _ = self.redis_pool(1)
        admins = ",".join([f"{harness.HOST}:1", self.answering(b'{"ok":true}'), proxy.admin, f"{harness.HOST}:1"])
        for words in "status", "member list", "backend strays", "reload", "pool unpause", "health", "drill list":
            done = run(QUORATE, *words.split(), "--admin", admins, env=self.env)
            self.assertEqual(done.returncode, 0, (words, done.stderr))


if __name__ == "__main__":
    harness.main()
