"""Tries each operation of one of Django's caches, for codec_suite.py and applications_suite.py."""

import importlib.metadata
import os
import sys
from concurrent.futures import ThreadPoolExecutor

NAME, HOST, PORT, TEXT = sys.argv[1:]
if NAME != "django-redis":  # Debian's Django is older than RedisCache
    sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../../build-servers/django-5.2"))

import django  # noqa: E402
from django.conf import settings  # noqa: E402

BACKEND, LOCATION = {
    "django-RedisCache": ("django.core.cache.backends.redis.RedisCache", f"redis://{HOST}:{PORT}/0"),
    "django-redis": ("django_redis.cache.RedisCache", f"redis://{HOST}:{PORT}/0"),
    "django-PyMemcacheCache": ("django.core.cache.backends.memcached.PyMemcacheCache", f"{HOST}:{PORT}"),
}[NAME]
settings.configure(
    SECRET_KEY="trial",
    ALLOWED_HOSTS=["*"],
    USE_I18N=False,
    CACHES={"default": {"BACKEND": BACKEND, "LOCATION": LOCATION}},
)
django.setup()

from django.contrib.sessions.backends.cache import SessionStore  # noqa: E402
from django.core.cache import cache  # noqa: E402
from django.http import HttpResponse  # noqa: E402
from django.test import RequestFactory  # noqa: E402
from django.views.decorators.cache import cache_page  # noqa: E402

VALUES = {
    "small": TEXT,
    "number": 17,
    "empty": b"",
    "rows": [f"{TEXT} {number}" for number in range(200)],
    "large": TEXT * 20_000,
}


def clear():
    cache.set("cleared", TEXT)
    cache.clear()
    return cache.get("cleared") is None


def set_and_get():
    for key, value in VALUES.items():
        cache.set(key, value)
    return all(cache.get(key) == value for key, value in VALUES.items()) and cache.get("absent") is None


def add():
    return cache.add("added", VALUES["rows"]) and not cache.add("added", 1) and cache.get("added") == VALUES["rows"]


def get_or_set():
    return [cache.get_or_set("once", value) for value in (TEXT, "another")] == [TEXT, TEXT]


def set_many_and_get_many():
    values = {f"many-{key}": value for key, value in VALUES.items()}
    return not cache.set_many(values) and cache.get_many([*values, "absent"]) == values


def touch_and_has_key():
    return (
        cache.touch("rows", 600)
        and cache.touch("rows", None)
        and cache.has_key("rows")
        and cache.get("rows") == VALUES["rows"]
    )


def delete_and_delete_many():
    cache.set_many({"a": TEXT, "b": TEXT, "c": TEXT})
    cache.delete_many(["a", "b"])
    return cache.delete("c") and cache.get_many(["a", "b", "c"]) == {}


def incr():
    cache.set("up", 1)
    return cache.incr("up", 2) == 3 == cache.get("up")


def decr():
    cache.set("down", 5)
    return cache.decr("down", 2) == 3 == cache.get("down")


def concurrent_incr():
    cache.set("shared", 0)
    with ThreadPoolExecutor(4) as threads:
        list(threads.map(lambda _: cache.incr("shared"), range(400)))
    return cache.get("shared") == 400


def incr_version():
    cache.set("versioned", VALUES["rows"])
    return cache.get("versioned", version=cache.incr_version("versioned")) == VALUES["rows"]


def sessions():
    session = SessionStore()
    session.update({"rows": VALUES["rows"]})
    session.save()
    for _ in range(40):  # enough keys for every shard
        session.cycle_key()
    return SessionStore(session.session_key)["rows"] == VALUES["rows"]


def pages():
    bodies = [b"another", TEXT.encode() * 500]
    view = cache_page(600)(lambda _: HttpResponse(bodies.pop()))
    return {view(RequestFactory().get("/")).content for _ in range(2)} == {TEXT.encode() * 500}


def keys_and_delete_pattern():
    cache.set("matched", TEXT, 600)
    return cache.keys("match*") == ["matched"] and cache.ttl("matched") > 0 and cache.delete_pattern("match*") == 1


def lock():
    with cache.lock("lock", timeout=600):
        is_held = not cache.lock("lock").acquire(blocking=False)
    return is_held and not cache.has_key("lock")


print("version:", importlib.metadata.version(NAME if NAME == "django-redis" else "django"))
for operation in (
    clear,
    set_and_get,
    add,
    get_or_set,
    set_many_and_get_many,
    touch_and_has_key,
    delete_and_delete_many,
    incr,
    decr,
    concurrent_incr,
    incr_version,
    sessions,
    pages,
    *((keys_and_delete_pattern, lock) if NAME == "django-redis" else ()),
):
    try:
        print(f"works: {operation.__name__}" if operation() else f"fails: {operation.__name__}: a wrong result")
    except Exception as error:  # pylint: disable=broad-except
        print(f"fails: {operation.__name__}: {error!r}")
