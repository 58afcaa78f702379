"""Web applications whose users keep a session token in a cookie. A request's path is a command, such as /GET/cart."""

import http.client
import runpy
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import redis
from conftest import Processes, free_ports, until


def serve_from_pool(redis_port: int, port: int) -> ThreadingHTTPServer:
    pool = redis.BlockingConnectionPool(max_connections=3, host="127.0.0.1", port=redis_port, decode_responses=True)
    store = redis.Redis(connection_pool=pool)

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            reply, token = store.execute_command("KATAKV", "WITH", self.headers["Cookie"], *self.path[1:].split("/"))
            self.send_response_only(200)
            self.send_header("Set-Cookie", token)
            self.end_headers()
            self.wfile.write(str(reply).encode())

    server = ThreadingHTTPServer(("127.0.0.1", port), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server


def request(port: int, cookie: str, path: str) -> tuple[str, str]:
    """Returns the page and the new cookie."""
    with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
        connection.request("GET", path, headers={"Cookie": cookie})
        response = connection.getresponse()
        return response.read().decode(), response.headers["Set-Cookie"]


class User:
    def __init__(self, name: int, port: int) -> None:
        self.name = name
        self.port = port
        self.cookies = [""]

    def visit(self) -> None:
        """Writes, merges the cookie of an old tab, and reads the write."""
        value = str(len(self.cookies))
        written, cookie = request(self.port, self.cookies[-1], f"/SET/cart{self.name}/{value}")
        old = self.cookies[len(self.cookies) // 2]
        merged, cookie = request(self.port, old, f"/KATAKV/SESSION/{cookie}")
        read, cookie = request(self.port, cookie, f"/GET/cart{self.name}")
        assert (written, merged, read) == ("OK", "OK", value)
        self.cookies.append(cookie)


def test_the_manuals_recipe_for_cluster_clients_works_whichever_node_leads(processes: Processes, tmp_path: Path) -> None:
    cluster = processes.cluster('redis.reads = "session"', host="127.0.0.1")
    manual = (Path(__file__).parents[4] / "specs/running/redis.md").read_text()
    recipe = tmp_path / "recipe.py"
    recipe.write_text(manual.partition("### Redis Cluster clients")[2].split("```")[1].removeprefix("python"))
    cluster.place_leaders(leader_of=lambda _: 0)
    client = redis.RedisCluster(host="127.0.0.1", port=cluster.node_ports[0])
    names = {"cluster": client, "token": ""}
    for turn in (1, 2, 3):
        cluster.place_leaders(leader_of=lambda partition, turn=turn: (partition + turn) % 3)
        names = runpy.run_path(str(recipe), names)
        assert (names["saved"], names["lost"]) == (10 * turn, [])
        assert client.get("another user's key") is None


def test_a_pool_and_a_shared_connection_serve_every_user_through_three_rolling_restarts(processes: Processes) -> None:
    cluster = processes.cluster('redis.reads = "session"')
    ports = free_ports(2)
    server = serve_from_pool(cluster.redis_port, ports[0])
    processes.start("node", Path(__file__).with_name("libraries.js"), "web", cluster.redis_port, ports[1])
    until(lambda: request(ports[1], "", "/GET/ready"))
    users = [User(name, ports[name % 2]) for name in range(60)]
    with ThreadPoolExecutor(8) as browsers:
        for node in [0, 1, 2] * 3:
            visits = browsers.map(User.visit, users)
            cluster.stop(node)
            cluster.start_node(node)
            cluster.place_leaders(leader_of=lambda _, node=node: node)
            list(visits)
        list(browsers.map(User.visit, users))
    server.shutdown()
