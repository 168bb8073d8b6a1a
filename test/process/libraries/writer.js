// Usage: node writer.js ioredis|node-redis|bullmq|bullmq-worker single|sentinel NAME HOST:PORT...
// Applications for support/applications.py, which describes their input and output. All options are the defaults.
"use strict";
const fs = require("fs");
const readline = require("readline");

const [library, mode, name, ...words] = process.argv.slice(2);
const addresses = words.map(word => word.split(":")).map(([host, port]) => ({host, port: Number(port)}));
const connection = mode === "sentinel" ? {name: "test", sentinels: addresses} : addresses[0];
const script = "return redis.call('HINCRBY', KEYS[1], ARGV[1], 1)";
const logError = error => console.error(String(error));

const libraries = {
  "ioredis": () => {
    const client = new (require("ioredis"))(connection).on("error", logError);
    return async (kind, id, count) => {
      if (kind === "command") return client.hincrby(name, id, 1);
      if (kind === "script") return client.eval(script, 1, name, id);
      const batch = kind === "pipeline" ? client.pipeline() : client.multi();
      for (let i = 0; i < count; i++) batch.hincrby(name, id, 1);
      for (const [error] of await batch.exec()) if (error) throw error;
    };
  },
  "node-redis": async () => {
    const redis = require("@redis/client");
    const client = mode === "sentinel" ? redis.createSentinel({name: "test", sentinelRootNodes: addresses})
      : redis.createClient({socket: connection});
    await client.on("error", logError).connect();
    return async (kind, id, count) => {
      if (kind === "command") return client.hIncrBy(name, id, 1);
      if (kind === "script") return client.eval(script, {keys: [name], arguments: [id]});
      const batch = client.multi();
      for (let i = 0; i < count; i++) batch.hIncrBy(name, id, 1);
      return kind === "pipeline" ? batch.execAsPipeline() : batch.exec();
    };
  },
  "bullmq": () => {
    const queue = new (require("bullmq").Queue)(name, {connection}).on("error", logError);
    return (_, id) => queue.add("record", {id});
  },
};

async function main() {
  const write = await libraries[library]();
  readline.createInterface({input: process.stdin}).on("line", async line => {
    const [kind, id, count] = line.split(" ");
    console.log(id, await write(kind, id, Number(count)).then(() => "ok", error => JSON.stringify(String(error))));
  });
}

if (library === "bullmq-worker") {
  const record = async job => fs.appendFileSync(process.env.JOBS_DONE, `${job.data.id}\n`);
  new (require("bullmq").Worker)(name, record, {connection}).on("error", logError);
} else {
  main();
}
