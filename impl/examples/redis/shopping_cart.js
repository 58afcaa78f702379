// Shopping carts of many users on one shared connection. Each user's session token travels in a cookie.
// It needs the package `ioredis`, and `katakv dev`.
//
// Usage: node shopping_cart.js [PORT]

const assert = require("node:assert");
const Redis = require("ioredis");

// Executes a command in the user's session, and updates the cookie. The new token also comes with an error.
async function execute(store, user, ...command) {
  const send = (token) => store.call("KATAKV", "WITH", token, ...command);
  const [reply, token] = await send(user.cookie).catch((error) => {
    // The cookie is damaged, or from before a restore: start a new session.
    if (error.message.startsWith("BADTOKEN")) return send("");
    throw error;
  });
  user.cookie = token;
  if (reply instanceof Error) throw reply;
  return reply;
}

async function shop(store, name) {
  const user = { cookie: "" };
  // Parallel requests begin with the same cookie, and each ends with its own. The merged cookie covers both.
  const otherTab = { ...user };
  await Promise.all([
    execute(store, user, "APPEND", `cart:${name}`, "apples,"),
    execute(store, otherTab, "SET", `address:${name}`, "Main Street", "EX", 60),
  ]);
  await execute(store, user, "KATAKV", "SESSION", otherTab.cookie);

  // The checkout sees both writes, whichever replica answers.
  const order = await execute(store, user, "MGET", `cart:${name}`, `address:${name}`);
  assert.deepStrictEqual(order, ["apples,", "Main Street"]);

  // Before money moves: is everything that this user has written safe from any failover?
  assert.deepStrictEqual(await execute(store, user, "KATAKV", "CONFIRM"), []);
  console.log("paid:", await execute(store, user, "GETDEL", `cart:${name}`));
}

async function main() {
  const port = Number(process.argv[2] ?? 7104);
  // After a broken connection a command may have been executed: it is not sent again.
  // With `readOnly`, each connection sends READONLY, so followers answer its reads.
  const store = new Redis({ port, readOnly: true, maxRetriesPerRequest: 0, autoResendUnfulfilledCommands: false });
  await Promise.all([1, 2, 3].map((number) => shop(store, `${Date.now()}.${number}`)));
  await store.quit();
}

module.exports = { execute };
if (require.main === module) main();
