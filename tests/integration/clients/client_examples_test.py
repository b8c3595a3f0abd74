"""The examples of docs/operating/clients.md work, for the libraries that `make deps-test` installs."""

import harness
from clients.client_examples import ClientExamplesTest


class Examples(ClientExamplesTest):
    def test_a_redis_example_counts_once_if_its_reply_is_lost(self):
        self.check_redis_libraries(self.redis_py_4, self.redis_py_7, self.ioredis_5, self.ioredis_6, self.hiredis)

    def test_the_memcached_example_counts_once_if_its_reply_is_lost(self):
        self.counts_once_if_a_reply_is_lost(self.pymemcache, self.memcached_pool(1)[0].address())


if __name__ == "__main__":
    harness.main()
