"""Stands in for kube-proxy: chooses the pod that gets a new connection to a Service. All clients have the same address."""

import itertools
import time

from kubelet import Kubelet, Pod

#: For how long a pod that is deleted still gets connections. Its kubelet and the proxies hear of the deletion independently.
LAG_SECONDS = 1


class Service:
    def __init__(self, kubelet: Kubelet, name: str) -> None:
        self.kubelet = kubelet
        self.name = name
        self.turns = itertools.count()
        self.last: Pod | None = None

    def endpoints(self, selector: dict[str, str]) -> list[Pod]:
        known_until = time.monotonic() - LAG_SECONDS
        pods = [pod for pod in list(self.kubelet.started) if pod.is_ready and selector.items() <= pod.labels.items()]
        return [pod for pod in pods if pod.deleted_at is None or pod.deleted_at > known_until]

    def choose(self) -> str:
        """The address of a pod. The pods take turns, unless the Service keeps a client with its pod."""
        spec = self.kubelet.api(f"services/{self.name}")["spec"]
        pods = self.endpoints(spec["selector"])
        if not pods:
            raise ConnectionRefusedError(f"{self.name} has no endpoints")
        if spec["sessionAffinity"] != "ClientIP" or self.last not in pods:
            self.last = pods[next(self.turns) % len(pods)]
        return self.last.host
