// Usage: node client.js ioredis|node-redis|glide single|sentinel|cluster default|no-resend PORT...
// Increments the key named by each input line, and prints the reply or the error.
"use strict";
const readline = require("readline");

const [library, mode, variant, ...ports] = process.argv.slice(2);
const addresses = ports.map(port => ({host: "127.0.0.1", port: Number(port)}));
const logError = error => console.error(String(error));
const unlessDefault = options => variant === "default" ? {} : options;

const libraries = {
  "ioredis": () => {
    const Redis = require("ioredis");
    const options = unlessDefault({autoResendUnfulfilledCommands: false, commandTimeout: 5000});
    return {
      single: () => new Redis({...addresses[0], ...options}),
      sentinel: () => new Redis({name: "test", sentinels: addresses, ...options}),
      cluster: () => new Redis.Cluster(addresses),
    }[mode]().on("error", logError);
  },
  "node-redis": async () => {
    const redis = require("@redis/client");
    const client = {
      single: () => redis.createClient({socket: addresses[0]}),
      sentinel: () => redis.createSentinel({name: "test", sentinelRootNodes: addresses}),
      cluster: () => redis.createCluster({rootNodes: addresses.map(socket => ({socket}))}),
    }[mode]().on("error", logError);
    await client.connect();
    return client;
  },
  "glide": () => {
    const {GlideClient, GlideClusterClient, Logger} = require("@valkey/valkey-glide");
    Logger.init("off"); // It logs to standard output.
    return (mode === "single" ? GlideClient : GlideClusterClient).createClient({addresses});
  },
};

async function main() {
  const client = await libraries[library]();
  for await (const key of readline.createInterface({input: process.stdin})) {
    console.log(await client.incr(key).then(String, error => JSON.stringify(String(error))));
  }
  process.exit(0);
}

main();
