"""What the thief of a mac_key or of an encryption key can do, and what not."""

import base64
import hmac
import struct

from byzantine.byzantine_pools import ByzantineTest
from codec.policies import NEW, OLD, SECRET, PoliciesTest, encrypting
from harness import main, slow, wait_until
from harness.peer import Peer
from harness.quorum import MAC_KEY
from harness.resp import Error, Resp
from quorum.moves import META


def forge(server, key, mac_key):
    """Gives a key the value "forged" at the server, with a MAC as in quorum/byzantine/state_mac.h."""
    with Resp(server.address) as direct:
        version = wait_until(lambda: direct.ask("GET", META + key), "the key's meta").split(b"|")[0]
        cluster, pool = wait_until(lambda: direct.ask("GET", "~q:view"), "the mark").split()[3:5]
        numbers = int(cluster[:16], 16), int(cluster[16:], 16), int(pool), *map(int, version[1:].split(b":"))
        state = struct.pack("<QQIQIQcQI", *numbers, b"s", 0, len(key)) + key + b"forged"
        mac = hmac.digest(base64.b64decode(mac_key), state, "sha256")[:16].hex().encode()
        direct.ask("MSET", key, "forged", META + key, version + b"|s|0|#" + mac)


def read(proxy, key):
    with Resp(proxy.address()) as client:
        return client.ask("GET", key)


def write(proxy, key, value):
    with Resp(proxy.address()) as client:
        assert client.ask("SET", key, value) == b"OK"


@slow
class MacKey(ByzantineTest):
    def test_it_forges_values_at_the_servers_of_its_pool_but_not_after_the_move_to_a_new_key(self):
        for mac_key, is_stolen in (MAC_KEY, True), (NEW, False):
            (member,), servers = self.byzantine(4, "a" if is_stolen else "b", mac_key=mac_key)
            write(member.proxy, "k", "right")
            forge(servers[0], b"k", MAC_KEY)
            if not is_stolen:
                self.assertEqual(read(member.proxy, "k"), b"right")
            for server in servers[1:]:
                forge(server, b"k", MAC_KEY)
            self.assertEqual(read(member.proxy, "k") == b"forged", is_stolen)

    def test_it_neither_reads_nor_forges_an_encrypted_value(self):
        (member,), servers = self.byzantine(4, "a", **encrypting())
        write(member.proxy, "s:k", SECRET)
        for server in servers:
            with Resp(server.address) as direct:
                self.assertNotIn(SECRET, wait_until(lambda: direct.ask("GET", "s:k"), "the value"))
        thief = self.quorate({"p": {"backends": [servers[0].address], **encrypting(keys=[MAC_KEY])}})
        self.assertIsInstance(read(thief, "s:k"), Error)
        for server in servers:
            forge(server, b"s:k", MAC_KEY)
        self.assertIsInstance(read(member.proxy, "s:k"), Error)

    def test_neither_key_opens_a_port(self):
        servers = [self.redis("--requirepass", "hush") for _ in range(4)]
        backends = [{"address": one.address, "password": "hush"} for one in servers]
        pool = {"consistency": "byzantine", "mac_key": MAC_KEY, "password": "hush", **encrypting()}
        (member,) = self.found("a", {"backends": backends, **pool}, observer_secret="a secret of the observers")
        for key in MAC_KEY, OLD:
            for restricted in False, True:
                self.assertRaises(PermissionError, Peer, member.peer, key, restricted=restricted)
            self.assertEqual(member.proxy.get("/api/v1/config", key)[0], 401)
            for address in member.proxy.address(), servers[0].address:
                with Resp(address) as client:
                    self.assertIsInstance(client.ask("AUTH", key), Error)


class EncryptionKey(PoliciesTest):
    def test_it_reads_and_forges_values_at_a_server_until_the_rotation_has_ended(self):
        proxy, (server,) = self.redis_pool(1, **encrypting())
        thief = self.quorate({"p": {"backends": [server.address], **encrypting()}})
        write(proxy, "s:old", SECRET)
        self.assertEqual(read(thief, "s:old"), SECRET)

        self.reload_with(proxy, encrypt_keys=[NEW, OLD])
        write(proxy, "s:new", SECRET)
        self.assertIsInstance(read(thief, "s:new"), Error)
        write(thief, "s:early", "forged")
        self.reencrypt(proxy)
        self.assertIsInstance(read(thief, "s:old"), Error)

        self.reload_with(proxy, encrypt_keys=[NEW])
        write(thief, "s:late", "forged")
        self.assertIsInstance(read(proxy, "s:late"), Error)
        self.assertEqual([read(proxy, key) for key in ("s:old", "s:early")], [SECRET, b"forged"])


if __name__ == "__main__":
    main()
