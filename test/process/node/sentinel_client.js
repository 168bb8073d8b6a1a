// Usage: node sentinel_client.js ioredis|node-redis OPTIONS-AS-JSON
// Sets the key named by each input line through a stock Sentinel client, and prints the reply or the error.
"use strict";
const fs = require("fs");
const readline = require("readline");

const {name, ports, username, password, ca} = JSON.parse(process.argv[3]);
const sentinels = ports.map(port => ({host: "127.0.0.1", port}));
const tls = ca && {ca: fs.readFileSync(ca)};
const logError = error => console.error(String(error));

const libraries = {
  "ioredis": () => {
    const Redis = require("ioredis");
    return new Redis({
      name, sentinels, username, password, sentinelUsername: username, sentinelPassword: password,
      tls, sentinelTLS: tls, enableTLSForSentinelMode: Boolean(tls),
    }).on("error", logError);
  },
  "node-redis": () => {
    const options = {username, password, socket: tls && {tls: true, ...tls}};
    return require("@redis/client").createSentinel({
      name, sentinelRootNodes: sentinels, nodeClientOptions: options, sentinelClientOptions: options,
    }).on("error", logError).connect();
  },
};

async function main() {
  const client = await libraries[process.argv[2]]();
  for await (const key of readline.createInterface({input: process.stdin})) {
    console.log(await client.set(key, "written").catch(String));
  }
  process.exit(0);
}

main();
