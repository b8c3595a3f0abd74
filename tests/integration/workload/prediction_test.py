"""`quorate advise` says "yes" for a command exactly if a real pool with that setting refuses nothing."""

import shlex

import harness
from codec.codec_samples import POLICIES
from harness import slow
from harness.resp import Error, Resp
from workload.advising import AdviceTest

# Each line is one conversation. A and B are keys without a common hash tag, and S and T keys with one.
CONVERSATIONS = """
GET A; SET A 1; SETEX A 9 1; MGET A B; MSET A 1 B 2; STRLEN A; TTL A; GETEX A; DEL A B; EXISTS A B
SET A 1 NX
SET A 1 NX PX 9000; GET A; DEL A
GET A; SET A 1 EX 9 NX
SET S 1; COPY S T DB 3
SET A 1 XX GET
GETDEL A
INCR A
APPEND A x
SETBIT A 1 1
BITFIELD A GET u60 0
PFADD A x
HSET A f 1; HGETALL A; HDEL A f
HINCRBY A f 1
RPUSH A x; BLPOP A B 0.01
RPOPLPUSH A B
BLMOVE A B LEFT LEFT 0.01
LMPOP 2 A B LEFT
SUNION A B
SUNIONSTORE S T
ZADD A 1 x; ZRANGE A 0 1
XADD A * f 1; XREAD STREAMS A 0
XREAD BLOCK 1 STREAMS A B 0 0
MSETNX A 1 B 2
SET A 1; RENAME A B
SET S 1; COPY S T
DUMP A
OBJECT ENCODING A
SORT A
SORT A BY k:w*
MULTI; SET A 1; EXPIRE A 9; PUBLISH news 1; PING; EXEC
MULTI; SET A 1; SET B 1; EXEC
MULTI; MSET S 1 T 1; EXEC
MULTI; DEL A B; EXEC
MULTI; RENAME S T; EXEC
MULTI; SET A 1; DBSIZE; EXEC
WATCH A; MULTI; SET B 1; EXEC
WATCH A; EXISTS B; MULTI; SET A 1; EXEC
WATCH A; UNWATCH; MULTI; SET B 1; EXEC
SET A 1; WAIT 0 0; KEYS x*; SCRIPT LOAD return
EVAL "return redis.call('GET', KEYS[1])" 1 A
EVAL "local a, b = unpack(KEYS) return redis.call('MGET', a, b)" 2 S T
EVAL "return redis.call('MGET', KEYS[1], KEYS[2])" 2 A B
EVAL "return redis.call('GET', ARGV[1])" 1 A B
EVAL "return redis.call('GET', KEYS[1] .. ':n')" 1 A
EVAL "return redis.call('GET', KEYS[1] .. ':n')" 1 S
EVAL "local key = 'k:' .. ARGV[1] return redis.call('GET', key)" 1 S x
EVAL "redis.call('DEL', KEYS[1]) redis.call('PUBLISH', KEYS[2], 1)" 2 S T
EVAL "return redis.call('KEYS', 'k:*')" 1 A
EVAL "for i = 1, #ARGV do redis.call('DEL', ARGV[i]) end" 1 S A
EVAL "return loadstring('return 1')()" 1 A
MULTI; EVAL "return 1" 1 A; EXEC
TTL A; EVAL "return 1" 0
""".strip().splitlines()


class Prediction(AdviceTest):
    @slow
    def test_the_verdicts_are_those_of_real_pools(self):
        sharded, servers = self.redis_pool(2)
        members, _ = self.quorum(proxies="a")
        self.wait_for_transactions(members)
        real = {
            "shards": sharded,
            "quorum": members[0].proxy,
            "compression": self.redis_pool(1, compress_prefixes=[""])[0],
            "encryption": self.redis_pool(1, encrypt_prefixes=[""], encrypt_keys=POLICIES["encrypt_keys"])[0],
            "leases": self.redis_pool(1, lease_prefixes=[""])[0],
        }
        apart = list(self.keys_by_owner(sharded, servers, prefix="k:"))
        keys = {"A": apart[0][0], "B": apart[1][0], "S": "k:{1}s", "T": "k:{1}t"}
        server = self.redis()
        plain = self.quorate({f"p{n}": {"backends": [server.address]} for n in range(len(CONVERSATIONS))}, workers=1)
        for number, line in enumerate(CONVERSATIONS):
            commands = [
                ("FLUSHALL",),
                *([keys.get(word, word) for word in shlex.split(one)] for one in line.split(";")),
            ]
            works = {}
            for setting, proxy in real.items():
                before = proxy.metric("quorate_refusals_total")
                with Resp(proxy.address()) as client:
                    replies = [client.ask(*one) for one in commands]
                works[setting] = proxy.metric("quorate_refusals_total") == before
                self.assertEqual(
                    works[setting],
                    not any(isinstance(one, Error) and b"no such key" not in one for one in replies),
                    (line, replies),
                )
            self.send(plain, commands, f"p{number}")
            for source, advice in ("proxy", self.advice(plain, f"p{number}")), (
                "trace",
                self.advice_on(self.trace_of(server, commands)),
            ):
                with self.subTest(line, source=source):
                    verdicts = {**advice["prefixes"][0], **advice}
                    self.assertEqual({one: not verdicts[one]["commands"] for one in real}, works)


if __name__ == "__main__":
    harness.main()
