"""The commands of specs/running/deployment.md, on a real API server with its controllers."""

import os
import re
import secrets
import shutil
import signal
import socket
import ssl
import subprocess
import time
from pathlib import Path

import pytest
import redis
from conftest import KATAKV, ROOT
from counters import KEYS, Counters
from katakv_checks.cluster import TIMEOUT_SECONDS, run, until
from kubelet import Api, Kubelet
from service import Service

#: The first three bytes of the addresses that conformance/operators/run has made local.
NETWORK = os.environ.get("POD_NETWORK")
pytestmark = pytest.mark.skipif(not (NETWORK and shutil.which("kube-apiserver")), reason="no kube-apiserver, or no network namespace")

MANUAL = (ROOT / "specs/running/deployment.md").read_text()
DEPLOY, ROLL, REPLACE_SECRETS, SCALE, LOST_VOLUME, LOST_MACHINE = re.findall(r"```sh\n(.*?)```", MANUAL, re.DOTALL)
ALL = ["katakv-0", "katakv-1", "katakv-2"]
#: Gives kubectl what it has inside a pod: a service account, and no kubeconfig. It needs a mount namespace.
AS_IN_A_POD = f"""
mount -t tmpfs none /var/run/
mkdir -p /var/run/secrets/kubernetes.io
cp -r serviceaccount /var/run/secrets/kubernetes.io
unset KUBECONFIG
export KUBERNETES_SERVICE_HOST={NETWORK}.1 KUBERNETES_SERVICE_PORT=6443
"""


@pytest.fixture
def kubelet(tmp_path, start, monkeypatch):
    token = secrets.token_hex()
    host = f"{NETWORK}.1"
    monkeypatch.chdir(tmp_path)
    for name, value in {"HOME": tmp_path, "KUBECONFIG": tmp_path / "kubeconfig", "PATH": f"{KATAKV.parent}:{os.environ['PATH']}"}.items():
        monkeypatch.setenv(name, str(value))
    (tmp_path / "impl").symlink_to(ROOT / "impl")
    (tmp_path / "users.csv").write_text(f"{token},admin,1,system:masters\n")
    run("openssl", "genrsa", "-out", "accounts.key", "2048")
    etcd, peer = f"http://{host}:2379", f"http://{host}:2380"
    start("etcd", "--unsafe-no-fsync", f"--listen-client-urls={etcd}", f"--advertise-client-urls={etcd}", f"--listen-peer-urls={peer}",
          f"--initial-advertise-peer-urls={peer}", f"--initial-cluster=default={peer}")
    start("kube-apiserver", f"--etcd-servers={etcd}", f"--bind-address={host}", f"--advertise-address={host}", "--cert-dir=api",
          "--endpoint-reconciler-type=none", "--token-auth-file=users.csv", "--service-account-key-file=accounts.key",
          "--service-account-signing-key-file=accounts.key", "--service-account-issuer=test", "--service-cluster-ip-range=10.0.0.0/24",
          "--disable-admission-plugins=ServiceAccount")
    run("kubectl", "config", "set-cluster", "test", f"--server=https://{host}:6443", "--certificate-authority=api/apiserver.crt")
    run("kubectl", "config", "set-credentials", "test", f"--token={token}")
    run("kubectl", "config", "set-context", "test", "--cluster=test", "--user=test")
    run("kubectl", "config", "use-context", "test")
    until("the API server is ready", lambda: run("kubectl", "get", "namespace", "default", code=None).returncode == 0)
    account = tmp_path / "serviceaccount"
    account.mkdir()
    (account / "token").write_text(token)
    (account / "namespace").write_text("default")
    shutil.copy("api/apiserver.crt", account / "ca.crt")
    start("kube-controller-manager", "--kubeconfig=kubeconfig", "--leader-elect=false", "--secure-port=0",
          "--controllers=statefulset,deployment,replicaset,disruption,pvc-protection")
    kubelet = Kubelet(Api(f"{host}:6443", token), tmp_path, NETWORK, KATAKV.parent)
    kubelet.start()
    yield kubelet
    kubelet.is_over = True
    kubelet.join()


def wait_for_routers(kubelet):
    run("kubectl", "rollout", "status", "deployment/katakv-router", "--timeout=5m")
    until("the old routers are gone", lambda: len(kubelet.pods) == 5 and len(kubelet.ready("router")) == 2)


def shows_newest_certificate(pod):
    name = "router" if pod.labels["tier"] == "router" else pod.name.replace("katakv-", "node")
    newest = Path(f"credentials/{name}/cert.pem").read_text()
    return ssl.PEM_cert_to_DER_cert(ssl.get_server_certificate((pod.host, 7201))) == ssl.PEM_cert_to_DER_cert(newest)


def test_the_life_of_a_cluster(kubelet, start):
    def router():
        until("a router is ready", lambda: kubelet.ready("router"))
        return f"{kubelet.pod(kubelet.ready('router')[0]).host}:7100"

    def ask(*words, role="write", code=0):
        return run(KATAKV, *words, "--router", router(), "--credentials", f"credentials/{role}", code=code)

    def assert_all_kept(pods=ALL):
        until("all are ready", lambda: kubelet.ready() == pods)
        assert [ask("get", key, "--linearizable", role="read").stdout for key in range(30)] == ["kept\n"] * 30

    run("kubectl", "apply", "--dry-run=server", "--filename", ROOT / "conformance/examples/replay-job.yaml")
    run("bash", "-euc", DEPLOY)
    for pod in kubelet.running("node"):
        keys = run("find", "-L", pod.root / "etc", "-name", "key.pem").stdout.split()
        assert {Path(key).read_text() for key in keys} == {Path(f"credentials/node{pod.name[-1]}/key.pem").read_text()}

    # Only katakv-0 and katakv-1 get the writes. Then everything stops, and a volume with them is lost.
    kubelet.down = {"katakv-2"}
    until("it is down", lambda: kubelet.ready() == ALL[:2])
    for key in range(30):
        ask("put", key, "kept")
    run("kubectl", "apply", "--filename", "impl/deploy/kubernetes.yaml")
    kubelet.down = set(ALL)
    until("all are down", lambda: not kubelet.ready())
    kubelet.lose_volume("katakv-1")
    run("kubectl", "delete", "pod", "katakv-1")
    until("a new pod does not help", lambda: "katakv-1" in kubelet.unmountable)
    run("bash", "-euc", LOST_VOLUME)
    kubelet.down = {"katakv-0"}
    until("it knows", lambda: "its cluster has begun" in (kubelet.folder / "katakv-1.log").read_text())
    ask("get", 0, "--linearizable", "--timeout-ms", "2s", code=5)
    kubelet.down = set()
    assert_all_kept()

    # A restart of all from inside a pod, while one is down.
    kubelet.down = {"katakv-0"}
    until("it is down", lambda: kubelet.ready() == ALL[1:])
    kubelet.stopped.clear()
    rolling = start("unshare", "--mount", "bash", "-euc", AS_IN_A_POD + ROLL)
    until("it waits", lambda: "katakv-1 waits" in (kubelet.folder / "unshare.log").read_text())
    time.sleep(2)
    assert kubelet.ready() == ALL[1:]
    kubelet.down = set()
    assert rolling.wait(120) == 0
    assert kubelet.stopped == [(name, [other for other in ALL if other != name], name != "katakv-0") for name in ALL]
    wait_for_routers(kubelet)
    assert_all_kept()

    # A token is revoked, and no pod restarts.
    ask("put", "key", "1")
    subprocess.run("sed -i '/^write /d' credentials/tokens && katakv certs credentials --renew", shell=True, check=True)
    run("bash", "-euc", REPLACE_SECRETS)
    until("it is refused everywhere", lambda: all(ask("put", f"other-{key}", "1", code=None).returncode == 9 for key in range(30)))
    assert len(kubelet.stopped) == 3
    assert_all_kept()

    # A frozen node answers neither its probes nor its preStop hook.
    frozen = kubelet.pod("katakv-1")
    for probe in ("livenessProbe", "startupProbe"):
        process = frozen.process
        process.send_signal(signal.SIGSTOP)
        frozen.last_chance = probe
        until("it is restarted", lambda old=process: frozen.process is not old)
        assert process.returncode == -signal.SIGKILL and frozen.killed_after_seconds <= 5, probe
        assert_all_kept()

    # A restart of all from a workstation.
    run("bash", "-euc", ROLL)
    assert sorted(name for name, _, _ in kubelet.stopped[3:]) == ALL
    wait_for_routers(kubelet)
    assert_all_kept()

    run("bash", "-euc", kubelet.resolved(SCALE).replace("katakv-router:7100", router()))
    grown = [*ALL[1:], "katakv-3"]
    assert_all_kept(grown)

    # The new secret has changed the volumes of the older pods. A renewal still reaches them.
    run(KATAKV, "certs", "credentials", "--nodes", 4, "--renew")
    run("bash", "-euc", REPLACE_SECRETS.replace("node0", "node3"))
    for pod in kubelet.running("node") + kubelet.running("router"):
        until(f"{pod.name} shows its new certificate", lambda pod=pod: shows_newest_certificate(pod))

    lost = kubelet.pod("katakv-3")
    kubelet.lose_machine(lost.name)
    run("bash", "-euc", LOST_MACHINE.replace("katakv-1", lost.name))
    assert_all_kept(grown)
    assert kubelet.pod(lost.name).claim != lost.claim


class Routers:
    """Connections to the Redis port of the routers' Service."""

    def __init__(self, kubelet: Kubelet) -> None:
        self.service = Service(kubelet, "katakv-router")
        self.token = Path("credentials/write/token").read_text().strip()
        self.tls = ssl.create_default_context(cafile="credentials/write/ca.pem")

    def connect(self) -> socket.socket:
        plain = socket.create_connection((self.service.choose(), 6379), TIMEOUT_SECONDS)
        connection = self.tls.wrap_socket(plain, server_hostname="katakv-router")
        connection.sendall(f"AUTH {self.token}\r\n".encode())
        if connection.recv(64) != b"+OK\r\n":
            raise ConnectionError("AUTH has failed")
        return connection

    def client(self) -> redis.Redis:
        return redis.Redis(self.service.choose(), password=self.token, ssl=True, ssl_cert_reqs="none", decode_responses=True)


def test_clients_of_the_routers_service(kubelet):
    run("bash", "-euc", DEPLOY)
    wait_for_routers(kubelet)
    routers = Routers(kubelet)

    with Counters(routers.connect) as counters:
        run("kubectl", "rollout", "restart", "deployment/katakv-router")
        wait_for_routers(kubelet)
    assert [pod.process.returncode for pod in kubelet.started if pod.deleted_at] == [0, 0]
    executed = list(map(int, routers.client().mget(KEYS)))
    assert (executed, counters.refusals, counters.errors) == (counters.answered, [], [])

    # Each page of a scan takes another connection, as it may with a pool.
    cursor, keys = routers.client().scan(0, count=1)
    while cursor:
        cursor, page = routers.client().scan(cursor, count=1)
        keys += page
    assert sorted(keys) == sorted(KEYS)


def test_a_cluster_with_the_manifest_of_0_8_0_takes_the_new_one(kubelet):
    released = run("git", "-C", ROOT, "show", "a95fba8e:impl/deploy/kubernetes.yaml", code=None).stdout
    if not released:
        pytest.skip("the upgrade from 0.8.0 needs a clone with all commits")
    Path("released.yaml").write_text(released)
    run("bash", "-euc", DEPLOY.replace("impl/deploy/kubernetes.yaml", "released.yaml"))
    wait_for_routers(kubelet)
    routers = Routers(kubelet)
    with Counters(routers.connect) as counters:
        run("bash", "-euc", ROLL)
        wait_for_routers(kubelet)
    assert sorted(name for name, _, _ in kubelet.stopped) == ALL
    for executed, answered in zip(routers.client().mget(KEYS), counters.answered, strict=True):
        assert int(executed) >= answered


def test_roll_in_a_pod_gives_up_on_a_silent_api_server(tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        environment = [f"HOME={tmp_path}", "KUBECONFIG=", "KUBERNETES_SERVICE_HOST=127.0.0.1"]
        server = f"--server=http://127.0.0.1:{silent.getsockname()[1]}"
        assert "deadline exceeded after 15 s" in run("env", *environment, ROOT / "impl/deploy/roll", server, code=124).stderr
