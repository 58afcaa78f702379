"""OpenSSL, systemd, collectors of spans, and an operator who runs `init` on lost disks."""

import os
import random
import re
import shutil
import socket
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer

from conftest import KATAKV, ROOT, katakv
from counters import KEYS, Counters
from katakv_checks.cluster import NODES, ROUTER, TIMEOUT_SECONDS, run, until


def assert_strict(folder):
    certificates = list(folder.glob("*/cert.pem"))
    assert certificates
    for certificate in certificates:
        run("openssl", "verify", "-x509_strict", "-CAfile", certificate.with_name("ca.pem"), certificate)


def test_certificates_pass_strict_verification(tmp_path):
    katakv("certs", tmp_path)
    assert_strict(tmp_path)


def test_a_renewal_mends_the_certificates_of_an_authority_with_the_former_name(tmp_path):
    katakv("certs", tmp_path)
    authority = tmp_path / "authority"
    usage = "keyUsage=critical,keyCertSign"
    run("openssl", "req", "-x509", "-key", authority / "key.pem", "-subj", "/CN=KataKV authority", "-addext", usage, "-out", authority / "ca.pem")
    katakv("certs", tmp_path, "--renew")
    issuers = {run("openssl", "x509", "-noout", "-issuer", "-in", file).stdout.replace(" ", "") for file in tmp_path.glob("*/cert.pem")}
    assert issuers == {"issuer=CN=KataKVauthority\n"}


def test_an_abstract_socket_hears_that_a_router_is_ready(cluster):
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(f"\0katakv-{cluster.host}")
        systemd.settimeout(20)
        cluster.stop(ROUTER)
        cluster.start(ROUTER, environment=os.environ | {"NOTIFY_SOCKET": f"@katakv-{cluster.host}"})
        assert systemd.recv(100) == b"READY=1\n"


def test_dev_answers_every_command_that_it_executes_while_it_stops(start, tmp_path):
    def start_dev(times):
        dev = start(KATAKV, "dev", "--port", port)
        until("it is ready", lambda: dev.poll() is not None or log.read_text().count("ready. ") == times)
        assert dev.poll() is None, log.read_text()
        return dev

    def is_free(port):
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) != 0

    port = next(first for first in random.sample(range(10_000, 32_000), 100) if all(map(is_free, range(first, first + 6))))
    log = tmp_path / "katakv.log"
    dev = start_dev(1)
    with Counters(lambda: socket.create_connection(("127.0.0.1", port + 4), TIMEOUT_SECONDS)) as counters:
        dev.terminate()
        assert dev.wait(TIMEOUT_SECONDS) == 0
    start_dev(2)
    executed = list(map(int, run("redis-cli", "-p", port + 4, "MGET", *KEYS).stdout.split()))
    assert (executed, counters.errors) == (counters.answered, [])


def test_each_unit_may_write_the_socket_that_is_suggested():
    suggested = re.findall(r"unix:/run/([\w-]+)/(\w+)\.sock", (ROOT / "specs/running/deployment.md").read_text())
    assert len(suggested) == 2
    for folder, unit in suggested:
        assert f"\nRuntimeDirectory={folder}\n" in (ROOT / f"impl/deploy/katakv-{unit}.service").read_text()


def test_spans_go_where_the_variables_say_or_a_warning_says_why_not(shared):
    paths = []

    class Collector(BaseHTTPRequestHandler):
        def do_POST(self):
            self.rfile.read(int(self.headers["Content-Length"]))
            paths.append(self.path)
            self.send_response(404 if "missing" in self.path else 200)
            self.end_headers()

    def put(**environment):
        paths.clear()
        return katakv("put", "span", "1", *shared.by_router, **environment).stderr

    with HTTPServer((shared.host, 4318), Collector) as collector:
        threading.Thread(target=collector.serve_forever, daemon=True).start()
        url = f"http://{shared.address(4318)}"
        assert "spans" not in put(OTEL_EXPORTER_OTLP_TRACES_ENDPOINT=f"{url}/own") and paths == ["/own"]
        assert "spans" not in put(OTEL_EXPORTER_OTLP_ENDPOINT=url, OTEL_SDK_DISABLED="True") and not paths
        assert "404" in put(OTEL_EXPORTER_OTLP_ENDPOINT=f"{url}/missing")
        assert "without TLS" in put(OTEL_EXPORTER_OTLP_ENDPOINT=url.replace("http", "https"))
        collector.shutdown()
    assert "refused" in put(OTEL_EXPORTER_OTLP_ENDPOINT=url)


def init_again(cluster, lost, *flags):
    """All nodes stop first, so that nobody remembers a promise."""
    for node in NODES:
        if node in cluster.processes:
            cluster.stop(node, 9)
    for node in lost:
        shutil.rmtree(cluster.folder / f"node{node}")
        katakv("init", *flags, *cluster.options(node))


def test_init_on_a_lost_disk_loses_no_write(cluster):
    cluster.stop(2)
    for key in range(30):
        cluster.ask("put", key, "kept")
    init_again(cluster, [1])
    # These two are a majority, and neither has the writes.
    cluster.start(1)
    cluster.start(2)
    cluster.ask("get", 0, "--linearizable", code=5)
    cluster.start(0)
    cluster.settle()
    assert [cluster.ask("get", key, "--linearizable").stdout for key in range(30)] == ["kept\n"] * 30
    assert "its cluster has begun" in cluster.log(1).read_text()


def test_init_on_two_lost_disks_serves_nothing_and_says_so(cluster):
    init_again(cluster, [1, 2])
    for node in (0, 1, 2):
        cluster.start(node)
    until("status says it", lambda: "stuck: in 10 partitions" in cluster.ask("status", code=None).stdout)
    cluster.ask("put", "key", "1", "--timeout-ms", "1000", code=5)


def test_two_new_nodes_begin_without_the_third_only_if_both_are_told_to(cluster):
    init_again(cluster, NODES, "--wait-for-quorum")
    cluster.start(0)
    cluster.start(1)
    cluster.settle()
    init_again(cluster, [0], "--wait-for-quorum")
    shutil.rmtree(cluster.folder / "node1")
    katakv("init", *cluster.options(1))
    cluster.start(0)
    cluster.start(1)
    until("it waits", lambda: "bootstraps a cluster when n2 can be reached" in cluster.log(1).read_text())
    cluster.ask("put", "key", "1", "--timeout-ms", "3000", code=5)
    cluster.start(2)
    cluster.settle()


def test_status_does_not_claim_to_know_what_a_dead_node_lacks(cluster):
    cluster.stop(2, 9)
    for key in range(30):
        cluster.ask("put", key, "1")
    behind = [line for line in cluster.ask("status").stdout.splitlines() if line.startswith("behind: n2")]
    assert behind and all("at most" in line for line in behind)
