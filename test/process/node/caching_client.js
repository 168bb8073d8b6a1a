// Usage: node caching_client.js PORT OTHER-PORT
// Checks the client-side cache of node-redis.
"use strict";
const assert = require("assert");
const {setTimeout: sleep} = require("timers/promises");
const {createClient, BasicClientSideCache} = require("@redis/client");

const connect = (port, options) => createClient({socket: {host: "127.0.0.1", port}, ...options}).connect();

async function main() {
  const cache = new BasicClientSideCache();
  const cached = await connect(process.argv[2], {RESP: 3, clientSideCache: cache});
  const other = await connect(process.argv[3], {});
  const waitFor = async value => {
    while (await cached.get("k") !== value) {
      await sleep(1);
    }
  };
  for (let i = 0; i < 10; i++) {
    await cached.set("k", String(i));
    assert.strictEqual(await cached.get("k"), String(i));
    const hits = cache.stats().hitCount;
    assert.strictEqual(await cached.get("k"), String(i));
    assert.strictEqual(cache.stats().hitCount, hits + 1);
    await other.set("k", "other");
    await waitFor("other");
  }
  await other.flushAll();
  await waitFor(null);
  console.log("ok");
  process.exit(0);
}

main();
