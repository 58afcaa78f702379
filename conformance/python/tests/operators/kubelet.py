"""Stands in for the scheduler and the kubelets: runs the containers of each pod as processes, and reports their probes.

A pod gets a machine of its own, a folder in place of its file system, and a local address in place of its network.
As in Kubernetes, a deleted pod stays until its kubelet has stopped it, and a claim keeps its volume even if that is lost.
"""

import base64
import json
import os
import re
import ssl
import subprocess
import threading
import time
import urllib.request
from datetime import UTC, datetime

import volumes
from katakv_checks.cluster import until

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
    def __init__(self, kubelet, pod, claim):
        self.kubelet, self.spec, self.name = kubelet, pod["spec"], pod["metadata"]["name"]
        self.uid, self.labels = pod["metadata"]["uid"], pod["metadata"]["labels"]
        self.root = kubelet.folder / self.uid
        self.claim = claim
        self.deleted_at, self.has_stopped = None, False
        self.host = kubelet.host(self.name)
        [self.container] = self.spec["containers"]
        self.process, self.is_ready = None, None
        #: A probe that is one failure away from its threshold. A test sets this, and need not wait for minutes.
        self.last_chance = None
        #: The grace period that the process has last outlived.
        self.killed_after_seconds = None
        self.update_volumes()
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

    def volume(self, name):
        [volume] = (volume for volume in self.spec["volumes"] if volume["name"] == name)
        place = self.kubelet.folder / f"volume-{self.claim}" if "persistentVolumeClaim" in volume else self.root / "volumes" / name
        place.mkdir(parents=True, exist_ok=True)
        return place

    def update_volumes(self):
        for volume in self.spec["volumes"]:
            if volume.keys() & {"configMap", "secret", "projected"}:
                volumes.project(self.volume(volume["name"]), self.files(volume))

    def start(self, container):
        def value(variable):
            if reference := variable.get("valueFrom", {}).get("configMapKeyRef"):
                return self.kubelet.api(f"configmaps/{reference['name']}")["data"][reference["key"]]
            return self.local(variable.get("value", self.name))

        for mount in container["volumeMounts"]:
            part = mount.get("subPath") or mount.get("subPathExpr", "").replace("$(POD)", self.name)
            volumes.bind(self.volume(mount["name"]) / part, self.root / mount["mountPath"][1:])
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

    def run_hook(self, hook, seconds):
        if "httpGet" in hook:
            return self.probe(hook, seconds)
        return subprocess.run(hook["exec"]["command"], timeout=seconds, check=False).returncode == 0

    def stop(self, failed_probe=None):
        """Returns whether its preStop hook has succeeded. The process is stopped in any case."""
        field = "terminationGracePeriodSeconds"
        grace_seconds = self.container.get(failed_probe, {}).get(field, self.spec[field])
        end = time.monotonic() + grace_seconds
        hook = self.container.get("lifecycle", {}).get("preStop")
        has_agreed = hook and self.run_hook(hook, grace_seconds)
        self.process.terminate()
        try:
            self.process.wait(max(GRACE_SECONDS_MIN, end - time.monotonic()))
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()
            self.killed_after_seconds = grace_seconds
        return has_agreed

    def follow(self):
        self.update_volumes()
        if self.last_chance and not self.probe(self.container[self.last_chance], seconds=1):
            self.stop(self.last_chance)
            self.last_chance = None
        is_down = self.name in self.kubelet.down or self.claim in self.kubelet.lost_claims
        if is_down:
            self.process.kill()
        elif self.process.poll() is not None:
            self.process = self.start(self.container)
        if (is_ready := self.probe(self.container["readinessProbe"])) != self.is_ready:
            ready = {"type": "Ready", "status": str(is_ready), "lastTransitionTime": f"{datetime.now(UTC):%FT%TZ}"}
            container = {"name": self.container["name"], "started": not is_down}
            status = {"phase": "Running", "podIP": self.host, "conditions": [ready], "containerStatuses": [container]}
            self.kubelet.api(f"pods/{self.name}/status", "PATCH", {"status": status})
            self.is_ready = is_ready


class Kubelet(threading.Thread):
    def __init__(self, api, folder, network, programs):
        super().__init__(daemon=True)
        self.api, self.folder, self.network, self.path = api, folder, network, f"{programs}:{os.environ['PATH']}"
        self.pods, self.hosts = {}, {}
        #: Every pod that has ever run.
        self.started = []
        #: The uids of the claims whose volumes are lost, and of the pods whose machines do not answer.
        self.lost_claims, self.unreachable = set(), set()
        #: The names of the pods that cannot start, because their volume is lost.
        self.unmountable = set()
        #: The pods whose processes cannot run.
        self.down = set()
        #: The nodes that were told to stop, each with the others that were ready then, and whether its hook agreed.
        self.stopped = []
        self.is_over = False

    def host(self, name):
        return self.hosts.setdefault(name, f"{self.network}.{len(self.hosts) + 2}")

    def resolved(self, text):
        return re.sub(r"(katakv-\d)\.katakv:", lambda name: f"{self.host(name[1])}:", text)

    def running(self, tier):
        return [pod for pod in list(self.pods.values()) if pod.labels["tier"] == tier and pod.deleted_at is None]

    def ready(self, tier="node"):
        return sorted(pod.name for pod in self.running(tier) if pod.is_ready)

    def pod(self, name):
        [pod] = (pod for pod in list(self.pods.values()) if pod.name == name)
        return pod

    def lose_volume(self, name):
        self.lost_claims.add(self.pod(name).claim)

    def lose_machine(self, name):
        """The pod's volume is lost with it. Kubernetes deletes the pod after five minutes; this does so at once."""
        self.lose_volume(name)
        pod = self.pod(name)
        until("the pod is down", lambda: not pod.is_ready)
        self.unreachable.add(pod.uid)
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
            for pod in self.started:
                pod.process.kill()
                pod.process.wait()

    def step(self):
        listed = {pod["metadata"]["uid"]: pod for pod in self.api("pods")["items"]}
        for uid in set(self.pods) - set(listed):
            self.pods.pop(uid).process.kill()
        for uid, pod in listed.items():
            if uid in self.unreachable:
                continue
            if "deletionTimestamp" in pod["metadata"]:
                self.terminate(pod["metadata"])
            elif uid in self.pods:
                self.pods[uid].follow()
            else:
                self.admit(pod)

    def admit(self, pod):
        name, uid = pod["metadata"]["name"], pod["metadata"]["uid"]
        claims = [volume["persistentVolumeClaim"]["claimName"] for volume in pod["spec"]["volumes"] if "persistentVolumeClaim" in volume]
        claim = self.api(f"persistentvolumeclaims/{claims[0]}")["metadata"] if claims else {}
        if "deletionTimestamp" in claim:
            return
        if "nodeName" not in pod["spec"]:
            self.api(f"pods/{name}/binding", "POST", {"metadata": {"name": name}, "target": {"name": f"machine-{uid}"}})
        if claim.get("uid") in self.lost_claims:
            self.unmountable.add(name)
        else:
            self.pods[uid] = Pod(self, pod, claim.get("uid"))
            self.started.append(self.pods[uid])

    def terminate(self, metadata):
        """Stops a deleted pod in the background, and then tells the API server that the pod is gone."""

        def stop():
            others = self.ready()
            has_agreed = pod.stop()
            if pod.labels["tier"] == "node":
                self.stopped.append((pod.name, others, has_agreed))
            pod.has_stopped = True

        pod = self.pods.get(metadata["uid"])
        if pod is None or pod.has_stopped:
            self.api(f"pods/{metadata['name']}", "DELETE", {"gracePeriodSeconds": 0, "preconditions": {"uid": metadata["uid"]}})
        elif pod.deleted_at is None:
            pod.deleted_at = time.monotonic()
            threading.Thread(target=stop, daemon=True).start()
