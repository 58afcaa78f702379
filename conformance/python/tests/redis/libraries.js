// Libraries of Node with their default settings. Usage: node libraries.js LIBRARY PORT...
const assert = require("node:assert/strict");
const Redis = require("ioredis");

const [library, ...ports] = process.argv.slice(2);
const url = (port) => `redis://127.0.0.1:${port}`;
const times = (count, work) => Promise.all(Array.from({ length: count }, (_, number) => work(number)));
const pause = (ms) => new Promise((done) => setTimeout(done, ms));

async function countForEver(client, key) {
  for (;;) await client.incr(key).catch(() => {}).then(() => pause(20));
}

async function scan(name) {
  const client = await require(name).createClient({ url: url(ports[0]) }).connect();
  const keys = await times(100, (number) => `scanned:${name}:${number}`);
  await Promise.all(keys.map((key) => client.set(key, "1")));
  // Release 4 yields keys, and later ones yield pages.
  const scanned = await Array.fromAsync(client.scanIterator({ MATCH: `scanned:${name}:*` }));
  assert.deepEqual(new Set(scanned.flat()), new Set(keys));
}

const checks = {
  async redlock() {
    const Redlock = require("redlock");
    await times(3, async () => {
      const client = new Redis(url(ports[0]));
      const locks = new Redlock([client]);
      for (let done = 0; done < 10; ) {
        const lock = await locks.lock("locks:n", 60000).catch((error) => assert.equal(error.name, "LockError"));
        if (!lock) continue;
        await client.set("redlock", Number(await client.get("redlock")) + 1);
        await (await lock.extend(60000)).unlock();
        done += 1;
      }
    });
    assert.equal(await new Redis(url(ports[0])).get("redlock"), "30");
  },
  async "rate-limiter-flexible"() {
    const { RateLimiterRedis } = require("rate-limiter-flexible");
    const limiters = await times(4, () => new RateLimiterRedis({ storeClient: new Redis(url(ports[0])), points: 25, duration: 600 }));
    const refused = (why) => assert.ok(!(why instanceof Error), why);
    const allowed = await times(80, (number) => limiters[number % 4].consume("user").catch(refused));
    assert.equal(allowed.filter(Boolean).length, 25);
    assert.equal((await limiters[0].get("user")).consumedPoints, 80);
  },
  async keyv() {
    const [{ Keyv }, { default: KeyvRedis }] = [require("keyv"), require("@keyv/redis")];
    const keyv = new Keyv(new KeyvRedis(url(ports[0])));
    keyv.on("error", assert.ifError);
    const keys = await times(200, (number) => `item${number}`);
    await keyv.setMany(keys.map((key) => ({ key, value: { key }, ttl: 600000 })));
    assert.deepEqual(await keyv.getMany(keys), keys.map((key) => ({ key })));
    await keyv.deleteMany(keys.slice(1));
    assert.deepEqual(await keyv.hasMany(keys.slice(0, 2)), [true, false]);
    await keyv.clear();
    assert.equal(await keyv.get(keys[0]), undefined);
  },
  "node-redis": () => scan("redis"),
  // This older release is tried on purpose: it keeps a cursor in a double, and speaks RESP2.
  "node-redis 4": () => scan("redis4"),
  // The web application of test_web.py, on one shared connection. It listens at the second port.
  async web() {
    const { execute } = require("../../../../impl/examples/redis/shopping_cart.js");
    const store = new Redis(url(ports[0]));
    const server = require("node:http").createServer(async (request, response) => {
      const user = { cookie: request.headers.cookie };
      const reply = await execute(store, user, ...request.url.slice(1).split("/")).catch(String);
      response.setHeader("Set-Cookie", user.cookie).end(String(reply));
    });
    await require("node:events").once(server.listen(ports[1], "127.0.0.1"), "close");
  },
  async "cluster of ioredis"() {
    await countForEver(new Redis.Cluster(ports.map(url)).on("error", () => {}), "ioredis");
  },
  async "cluster of node-redis"() {
    const cluster = require("redis").createCluster({ rootNodes: ports.map((port) => ({ url: url(port) })) });
    await cluster.on("error", () => {}).connect();
    await countForEver(cluster, "node-redis");
  },
};

checks[library]().then(() => process.exit(0));
