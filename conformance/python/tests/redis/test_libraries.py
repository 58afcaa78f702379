"""Libraries with their default settings."""

import http.cookiejar
import subprocess
import sys
import threading
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import limits
import pytest
import redis
from conftest import Connection, ask, free_ports, until
from django.conf import settings
from django.utils.module_loading import import_string

SCRIPT = Path(__file__).with_name("libraries.js")
settings.configure()


def at_once(work, times):
    with ThreadPoolExecutor(4) as threads:
        return list(threads.map(lambda _: work(), range(times)))


@pytest.mark.parametrize("backend", ["django.core.cache.backends.redis.RedisCache", "django_redis.cache.RedisCache"])
def test_a_cache_of_django(for_caches, backend):
    cache = import_string(backend)(for_caches.url, {})
    pages = {f"page{number}": [number] for number in range(300)}
    cache.set_many(pages, 600)
    assert cache.get_many(pages) == pages
    cache.set("n", 0)
    assert sorted(at_once(lambda: cache.incr("n"), 200)) == list(range(1, 201))
    assert at_once(lambda: cache.add("once", 1), 20).count(True) == 1
    assert cache.touch("once", 5) and cache.get_or_set("once", 2) == 1
    cache.delete_many(list(pages)[1:])
    assert cache.get_many(pages) == {"page0": [0]}
    if backend.startswith("django_redis"):
        assert 0 < cache.ttl("page0") <= 600 and cache.delete_pattern("page*") == 1
    cache.clear()
    assert cache.get("n") is None


def test_a_session_of_flask_with_two_workers(plain, processes):
    (processes.folder / "site_.py").write_text(f"""
import flask, flask_session, os, redis
app = flask.Flask("site")
app.config.update(SESSION_TYPE="redis", SESSION_REDIS=redis.from_url("{plain.url}"))
flask_session.Session(app)
@app.get("/")
def count():
    flask.session["n"] = flask.session.get("n", 0) + 1
    return f"{{flask.session['n']}} {{os.getpid()}}"
""")
    [port] = free_ports(1)
    processes.start(sys.executable, "-m", "gunicorn", "--workers", 2, "--bind", f"127.0.0.1:{port}", "site_:app")
    url, workers = f"http://127.0.0.1:{port}/", set()
    browser = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    until(lambda: workers.add(browser.open(url).read().split()[1]) or len(workers) == 2)
    browser.add_handler(urllib.request.HTTPCookieProcessor(http.cookiejar.CookieJar()))
    assert [int(browser.open(url).read().split()[0]) for _ in range(400)] == list(range(1, 401))


def test_the_lock_of_redis_py(plain):
    client = redis.from_url(plain.url)

    def count():
        with client.lock("lock", timeout=60, sleep=0.002) as lock:
            client.set("locked", int(client.get("locked") or 0) + 1)
            assert lock.owned() and lock.extend(1) and lock.reacquire()

    at_once(count, 60)
    assert client.get("locked") == b"60"


@pytest.mark.parametrize("name", ["FixedWindowRateLimiter", "SlidingWindowCounterRateLimiter"])
def test_limits(plain, name):
    limiter = getattr(limits.strategies, name)(limits.storage.storage_from_string(plain.url))
    limit = limits.parse("25/day")
    assert at_once(lambda: limiter.hit(limit, name), 60).count(True) == 25
    assert limiter.get_window_stats(limit, name).remaining == 0
    limiter.clear(limit, name)
    assert limiter.hit(limit, name)


@pytest.mark.parametrize("library", ["redlock", "rate-limiter-flexible", "node-redis", "node-redis 4"])
def test_a_library_of_node(plain, library):
    subprocess.run(["node", SCRIPT, library, str(plain.redis_port)], check=True, timeout=120)


def test_keyv(for_caches):
    subprocess.run(["node", SCRIPT, "keyv", str(for_caches.redis_port)], check=True, timeout=120)


def test_cluster_clients_go_on_through_a_rolling_restart(processes):
    cluster = processes.cluster(host="127.0.0.1")
    cluster.place_leaders(leader_of=lambda _: 0)
    names = ["ioredis", "node-redis"]
    for name in names:
        processes.start("node", SCRIPT, f"cluster of {name}", *cluster.node_ports)
    nodes = [redis.cluster.ClusterNode("127.0.0.1", port) for port in cluster.node_ports]
    client = redis.RedisCluster(startup_nodes=nodes)
    ended = threading.Event()

    def write():
        while not ended.wait(0.02):
            try:
                client.incr("redis-py")
            except (redis.RedisError, redis.exceptions.RedisClusterException):
                pass

    def all_write(libraries):
        for name in libraries:
            count = int(ask(cluster.redis_port, "GET", name) or 0)
            until(lambda name=name, count=count: int(ask(cluster.redis_port, "GET", name) or 0) > count + 3)

    threading.Thread(target=write, daemon=True).start()
    try:
        all_write(["redis-py", *names])
        for node in (2, 1, 0):
            cluster.stop(node)
            all_write(["redis-py", *names])
            cluster.start_node(node)
            cluster.lead(0, node)
            all_write(["redis-py", *names])
    finally:
        ended.set()
    cluster.place_leaders(leader_of=lambda partition: partition % 2)
    Connection(cluster.redis_port).pipeline([("SET", f"key{number}", 1) for number in range(100)])
    client.nodes_manager.initialize()
    # A former leader still lists its keys, and no node counts right after an election.
    assert set(client.scan_iter("key*")) == {f"key{number}".encode() for number in range(100)}
    until(lambda: all(isinstance(ask(port, "DBSIZE"), int) for port in cluster.node_ports))
    assert client.dbsize(target_nodes=client.PRIMARIES) == 103
