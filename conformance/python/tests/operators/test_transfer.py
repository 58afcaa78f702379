"""`export` and `import`."""

import base64
import json
import random
import time

import redis
from conftest import KATAKV, katakv
from katakv_checks.cluster import until

HOUR_MS = 3_600_000


def now_ms():
    return int(time.time() * 1000)


def parsed(text):
    def field(line, name):
        return line[name].encode() if name in line else base64.b64decode(line[f"{name}_base64"])

    lines = [json.loads(line) for line in text.split("\n") if line]
    found = {field(line, "key"): (field(line, "value"), line.get("expires_ms")) for line in lines}
    assert len(found) == len(lines)
    return found


def lines(records):
    def line(key, value, expires_ms):
        return json.dumps({"key_base64": base64.b64encode(key).decode(), "value_base64": base64.b64encode(value).decode(), "expires_ms": expires_ms})

    return "".join(f"{line(key, *rest)}\n" for key, rest in records.items())


def assert_same(found, expected):
    """A deadline moves by the time that its write takes, which has no bound here but the test's own."""
    assert {key: value for key, (value, _) in found.items()} == {key: value for key, (value, _) in expected.items()}
    for key, (_, deadline) in expected.items():
        assert found[key][1] == deadline or -5 <= found[key][1] - deadline < HOUR_MS / 2, key


def test_an_export_of_one_cluster_makes_another_one_equal(shared, cluster, tmp_path):
    rng = random.Random(1)
    records = {b"t." + rng.randbytes(9): (rng.randbytes(n % 50), now_ms() + HOUR_MS * n if n % 3 else None) for n in range(25_000)}
    records |= {"t.Zoë\n\"\\\u2028".encode(): (b"\0\r\n", None), b"t." + b"k" * 1022: (b"\1" * (1 << 20), now_ms() + HOUR_MS)}
    shared.ask("import", "-", text=lines(records))
    assert f"exported {len(records)} keys" in katakv("export", tmp_path / "first", "--prefix", "t.", *shared.by_router).stderr
    assert_same(parsed((tmp_path / "first").read_text()), records)
    katakv("import", tmp_path / "first", *cluster.by_router)
    assert_same(parsed(cluster.ask("export").stdout), records)


def test_an_import_ends_at_a_bad_line(shared):
    good = '{"key":"bad.1","value":"old"}\n{"key":"bad.1","value":"new"}\n{"key":"bad.2","value":"","expires_ms":1000000000000}\n'
    for bad in ['{"key":"bad.3","val', json.dumps({"key": "k" * 1025, "value": ""})]:
        said = shared.ask("import", "-", text=good + bad + '\n{"key":"bad.4","value":""}\n', code=2).stderr
        assert "line 4" in said and "imported 2 keys" in said and "1 that had expired" in said
        assert parsed(shared.ask("export", "--prefix", "bad.").stdout) == {b"bad.1": (b"new", None)}


def test_an_import_that_was_killed_can_be_repeated(cluster, start, tmp_path):
    records = {b"%d" % n: (b"%d" % n, None) for n in range(100_000)}
    (tmp_path / "all").write_text(lines(records))
    first = start(KATAKV, "import", "all", *cluster.by_router)
    until("it has begun", lambda: cluster.ask("get", "0", code=None).returncode == 0)
    first.kill()
    cluster.stop(1, 9)
    cluster.ask("import", tmp_path / "all")
    assert parsed(cluster.ask("export").stdout) == records


def test_an_export_that_fails_leaves_the_old_file(shared, tmp_path):
    (tmp_path / "old").write_text("old")
    katakv("export", tmp_path / "old", "--router", shared.address(1), "--timeout-ms", "100", code=5)
    assert [(file.name, file.read_text()) for file in tmp_path.iterdir()] == [("old", "old")]


def test_the_strings_of_redis_are_copied_and_the_rest_is_counted(cluster, start, tmp_path):
    katakv("certs", tmp_path / "tls", "--host", cluster.host)
    tls = ["--tls-port", 6380, "--tls-cert-file", "tls/router/cert.pem", "--tls-key-file", "tls/router/key.pem", "--tls-auth-clients", "no"]
    start("redis-server", "--bind", cluster.host, "--save", "", "--requirepass", "secret", "--unixsocket", "redis.sock", *tls)
    until("Redis listens", (tmp_path / "redis.sock").exists)
    source = redis.Redis(cluster.host, password="secret")
    records = {b"\xff%d" % n: (b"\0%d" % n, now_ms() + HOUR_MS if n % 2 else None) for n in range(3000)}
    for key, (value, deadline) in records.items():
        source.set(key, value, pxat=deadline)
    source.set("large", "x" * ((1 << 20) + 1))
    source.rpush("list", 1)
    source.hset("hash", 1, 1)
    source.hset("another", 1, 1)
    redis.Redis(cluster.host, password="secret", db=2).set("elsewhere", 1)

    for address in [cluster.address(6379), f"unix:{tmp_path}/redis.sock", f"rediss://{cluster.address(6380)}"]:
        environment = {"REDISCLI_AUTH": "secret", "SSL_CERT_FILE": str(tmp_path / "tls/read/ca.pem")}
        said = katakv("import", "--from-redis", address, *cluster.by_router, code=1, **environment).stderr
        for part in ["PARTIAL", "imported 3000 keys", "2 of type hash", "1 of type list", "left out large", "1 in database 2"]:
            assert part in said
    assert_same(parsed(cluster.ask("export").stdout), records)
    said = katakv("import", "--from-redis", f"redis://:wrong-word@{cluster.address(6379)}", *cluster.by_router, code=1).stderr
    assert cluster.address(6379) in said and "wrong-word" not in said
