"""The same requests and their replies in RESP and in memcached's three protocols."""

import struct

from harness.resp import encode

MB = bytes(range(250)) * 4000
OK = b"+OK\r\n"


def bulk(value):
    return b"$%d\r\n%s\r\n" % (len(value), value)


def binary(magic, opcode, key=b"", extras=b"", value=b"", opaque=0):
    """Returns a frame of memcached's binary protocol."""
    body = extras + key + value
    return struct.pack(">BBHBBHIIQ", magic, opcode, len(key), len(extras), 0, 0, len(body), opaque, 0) + body


# A step is (request, expected reply). Each protocol class builds steps for a set and a get.
class Redis:
    @staticmethod
    def set(key, value):
        return encode("SET", key, value), OK

    @staticmethod
    def get(key, value):
        return encode("GET", key), bulk(value)


class Text:
    @staticmethod
    def set(key, value):
        return b"set %s 0 0 %d\r\n%s\r\n" % (key, len(value), value), b"STORED\r\n"

    @staticmethod
    def get(key, value):
        return b"get %s\r\n" % key, b"VALUE %s 0 %d\r\n%s\r\nEND\r\n" % (key, len(value), value)


class Meta:
    @staticmethod
    def set(key, value):
        return b"ms %s %d\r\n%s\r\n" % (key, len(value), value), b"HD\r\n"

    @staticmethod
    def get(key, value):
        return b"mg %s v\r\n" % key, b"VA %d\r\n%s\r\n" % (len(value), value)


class Binary:
    """Steps for servers without CAS values (memcached -C)."""

    @staticmethod
    def set(key, value):
        return binary(0x80, 1, key, bytes(8), value), binary(0x81, 1)

    @staticmethod
    def get(key, value):
        return binary(0x80, 0, key), binary(0x81, 0, b"", bytes(4), value)
