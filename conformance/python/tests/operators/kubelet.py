"""Stands in for the kubelet: runs the containers of each pod as processes, and reports their probes to the API server.

A pod gets a folder in place of its file system, and a local address in place of its network. As with the real
one, a volume follows its source while the pod runs, and a `subPath` of it does not.
"""

import base64
import json
import os
import re
import shutil
import ssl
import subprocess
import threading
import time
import urllib.request
from datetime import UTC, datetime

#: What the real kubelet leaves between SIGTERM and SIGKILL, even if the preStop hook has used up the grace period.
GRACE_SECONDS_MIN = 2
UNVERIFIED = ssl._create_unverified_context()
OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=UNVERIFIED))


class Api:
    def __init__(self, address, token):
        self.url, self.token = f"https://{address}/api/v1/namespaces/default", token

    def __call__(self, path, method="GET", body=None):
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": kind}
        request = urllib.request.Request(f"{self.url}/{path}", body and json.dumps(body).encode(), headers, method=method)
        with OPENER.open(request, timeout=60) as answer:
            return json.load(answer)


class Pod:
    def __init__(self, kubelet, pod):
        self.kubelet, self.spec, self.name = kubelet, pod["spec"], pod["metadata"]["name"]
        self.root = kubelet.folder / pod["metadata"]["uid"]
        self.host = kubelet.host(self.name)
        [self.container] = self.spec["containers"]
        self.process, self.is_ready = None, None
        #: A probe that is one failure away from its threshold. A test sets this, and need not wait for minutes.
        self.last_chance = None
        #: The grace period that the process has last outlived.
        self.killed_after_seconds = None
        self.mount(is_first=True)
        for container in self.spec.get("initContainers", []):
            assert self.start(container).wait() == 0, self.log.read_text()
        self.process = self.start(self.container)

    @property
    def log(self):
        return self.kubelet.folder / f"{self.name}.log"

    def local(self, text):
        text = re.sub(r"(/etc|/var/lib)/katakv", rf"{self.root}\g<0>", text).replace("0.0.0.0", self.host)
        return self.kubelet.resolved(text)

    def files(self, volume):
        api = self.kubelet.api
        if "configMap" in volume:
            return {path: self.local(text).encode() for path, text in api(f"configmaps/{volume['configMap']['name']}")["data"].items()}
        secrets = [source["secret"] for source in volume.get("projected", {}).get("sources", [])]
        secrets += [{"name": volume["secret"]["secretName"]}] if "secret" in volume else []
        files = {}
        existing = {secret["metadata"]["name"]: secret["data"] for secret in api("secrets")["items"]} if secrets else {}
        for secret in secrets:
            if secret.get("optional") and secret["name"] not in existing:
                continue
            data = existing[secret["name"]]
            items = secret.get("items") or [{"key": key, "path": key} for key in data]
            files |= {item["path"]: base64.b64decode(data[item["key"]]) for item in items}
        return files

    def mount(self, is_first):
        for mount in self.container["volumeMounts"]:
            [volume] = (volume for volume in self.spec["volumes"] if volume["name"] == mount["name"])
            place = self.root / mount["mountPath"][1:]
            part = mount.get("subPath") or mount.get("subPathExpr", "").replace("$(POD)", self.name)
            if is_first and "persistentVolumeClaim" in volume:
                self.kubelet.volume(self.name).mkdir(exist_ok=True)
                place.parent.mkdir(parents=True)
                place.symlink_to(self.kubelet.volume(self.name))
            elif is_first and "emptyDir" in volume:
                place.mkdir(parents=True)
            elif is_first or not part:
                for path, content in self.files(volume).items():
                    file = place / path.removeprefix(part).lstrip("/")
                    if path.startswith(part) and not (file.exists() and file.read_bytes() == content):
                        file.parent.mkdir(parents=True, exist_ok=True)
                        new = file.with_name("new")
                        new.write_bytes(content)
                        new.chmod(0o400)
                        new.rename(file)

    def start(self, container):
        def value(variable):
            if reference := variable.get("valueFrom", {}).get("configMapKeyRef"):
                return self.kubelet.api(f"configmaps/{reference['name']}")["data"][reference["key"]]
            return self.local(variable.get("value", self.name))

        environment = {variable["name"]: value(variable) for variable in container["env"]}
        command = [self.local(word) for word in container.get("command", ["katakv"]) + container["args"]]
        with self.log.open("a") as log:
            return subprocess.Popen(command, env=environment | {"HOSTNAME": self.name, "PATH": self.kubelet.path}, stdout=log, stderr=log)

    def probe(self, handler, seconds=5):
        get = handler["httpGet"]
        [port] = (port["containerPort"] for port in self.container["ports"] if port["name"] == get["port"])
        try:
            return OPENER.open(f"{get['scheme']}://{self.host}:{port}{get['path']}", timeout=seconds).status == 200
        except OSError:
            return False

    def stop(self, failed_probe=None):
        """Returns whether its preStop hook has succeeded. The process is stopped in any case."""
        field = "terminationGracePeriodSeconds"
        grace_seconds = self.container.get(failed_probe, {}).get(field, self.spec[field])
        end = time.monotonic() + grace_seconds
        hook = self.container.get("lifecycle", {}).get("preStop")
        has_agreed = hook and self.probe(hook, grace_seconds)
        self.process.terminate()
        try:
            self.process.wait(max(GRACE_SECONDS_MIN, end - time.monotonic()))
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()
            self.killed_after_seconds = grace_seconds
        return has_agreed

    def follow(self):
        self.mount(is_first=False)
        if self.last_chance and not self.probe(self.container[self.last_chance], seconds=1):
            self.stop(self.last_chance)
            self.last_chance = None
        if self.name in self.kubelet.down:
            self.process.kill()
        elif self.process.poll() is not None:
            self.process = self.start(self.container)
        if (is_ready := self.probe(self.container["readinessProbe"])) != self.is_ready:
            ready = {"type": "Ready", "status": str(is_ready), "lastTransitionTime": f"{datetime.now(UTC):%FT%TZ}"}
            container = {"name": self.container["name"], "started": self.name not in self.kubelet.down}
            status = {"phase": "Running", "podIP": self.host, "conditions": [ready], "containerStatuses": [container]}
            self.kubelet.api(f"pods/{self.name}/status", "PATCH", {"status": status})
            self.is_ready = is_ready


class Kubelet(threading.Thread):
    def __init__(self, api, folder, network, programs):
        super().__init__(daemon=True)
        self.api, self.folder, self.network, self.path = api, folder, network, f"{programs}:{os.environ['PATH']}"
        self.pods, self.hosts = {}, {}
        #: The pods whose processes cannot run.
        self.down = set()
        #: The nodes that were told to stop, each with the others that were ready then, and whether its hook agreed.
        self.stopped = []
        self.is_over = False

    def host(self, name):
        return self.hosts.setdefault(name, f"{self.network}.{len(self.hosts) + 2}")

    def resolved(self, text):
        return re.sub(r"(katakv-\d)\.katakv:", lambda name: f"{self.host(name[1])}:", text)

    def volume(self, name):
        return self.folder / f"volume-{name}"

    def ready(self):
        return sorted(pod.name for pod in list(self.pods.values()) if pod.is_ready and "router" not in pod.name)

    def lose_volume(self, name):
        """With its machine. The pod comes back elsewhere."""
        shutil.rmtree(self.volume(name))
        self.api(f"pods/{name}", "DELETE")

    def run(self):
        try:
            while not self.is_over:
                try:
                    self.step()
                except urllib.error.HTTPError as error:
                    assert error.code in (404, 409), error
                time.sleep(0.2)
        finally:
            for pod in self.pods.values():
                pod.process.kill()
                pod.process.wait()

    def step(self):
        # No pod is bound to a machine, so one that is deleted is gone at once.
        listed = {pod["metadata"]["uid"]: pod for pod in self.api("pods")["items"]}
        for uid in set(self.pods) - set(listed):
            gone = self.pods.pop(uid)
            has_agreed = gone.stop()
            if "router" not in gone.name:
                self.stopped.append((gone.name, self.ready(), has_agreed))
        for uid, pod in listed.items():
            if uid not in self.pods:
                self.pods[uid] = Pod(self, pod)
            self.pods[uid].follow()
