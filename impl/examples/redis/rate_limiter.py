"""A rate limiter: each user may do LIMIT things a minute. It needs the package `redis`, and `katakv dev`.

Usage: python3 rate_limiter.py [PORT]
"""

import sys
import time

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

LIMIT = 3
SECONDS = 60


def may_go_on(store, user, now):
    """Counts one more thing, and says whether the user may still do it."""
    key = f"rate:{{{user}}}:{int(now) // SECONDS}"
    # Both commands are one transaction: no counter stays without its end.
    with store.pipeline(transaction=True) as together:
        count, _ = together.incr(key).expire(key, 2 * SECONDS).execute()
    return count <= LIMIT


def execute(store: redis.Redis, token: str, *command: str) -> tuple[object, str]:
    """Executes a command in a user's session, on any connection of the pool. Returns the reply and the new token.

    If a failover has lost one of the user's writes, the store says so once, and the new token goes on without it.
    """
    reply, token = store.execute_command("KATAKV", "WITH", token, *command)
    if isinstance(reply, redis.RedisError):
        if not str(reply).startswith("LOST"):
            raise reply
        print(f"a write is lost: {reply}")
        return None, token
    return reply, token


def main():
    port = int(sys.argv[1]) if len(sys.argv) > 1 else 7104
    # A client that sends a command again after a broken connection could count twice.
    once = Retry(NoBackoff(), 0)
    store = redis.Redis(port=port, decode_responses=True, retry=once)
    now = time.time()
    user = f"user-{now}"
    answers = [may_go_on(store, user, now) for _ in range(5)]
    print("allowed:", answers)
    assert answers == [True, True, True, False, False]
    assert may_go_on(store, user, now + SECONDS), "the next minute begins at zero"

    store.execute_command("KATAKV", "LEVEL", "leader")
    cookie = ""
    greeting = None
    while greeting != user:
        _, cookie = execute(store, cookie, "SET", "greeting", user)
        greeting, cookie = execute(store, cookie, "GET", "greeting")


if __name__ == "__main__":
    main()
