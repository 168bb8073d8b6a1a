// Usage: node writer.js ROLE single|sentinel NAME HOST:PORT...
// Applications for support/applications.py, which describes their input and output. A ROLE is a key of `producers` or
// `workers`. Apart from the password and TLS, all options are the defaults.
"use strict";
const fs = require("fs");
const readline = require("readline");

const [role, mode, name, ...words] = process.argv.slice(2);
const addresses = words.map(word => word.split(":")).map(([host, port]) => ({host, port: Number(port)}));
const password = process.env.REDIS_PASSWORD;
const tls = process.env.REDIS_TLS ? {} : undefined;
const sentinel = {name: "test", sentinels: addresses, sentinelPassword: password, sentinelTLS: tls,
  enableTLSForSentinelMode: Boolean(tls)};
const connection = {password, tls, ...(mode === "sentinel" ? sentinel : addresses[0])};
const script = "return redis.call('HINCRBY', KEYS[1], ARGV[1], 1)";
const logError = error => console.error(String(error));
const record = id => fs.appendFileSync(process.env.JOBS_DONE, `${id}\n`);
const think = () => new Promise(resolve => setTimeout(resolve, 30)); // between a watched read and its transaction

const ioredis = () => new (require("ioredis"))(connection).on("error", logError);

async function nodeRedis() {
  const redis = require("@redis/client");
  const login = {password, socket: {tls: Boolean(tls)}};
  const client = mode === "sentinel"
    ? redis.createSentinel({name: "test", sentinelRootNodes: addresses, nodeClientOptions: login,
      sentinelClientOptions: login})
    : redis.createClient({password, socket: {...login.socket, ...addresses[0]}});
  await client.on("error", logError).connect();
  return client;
}

// WATCH belongs to a connection, so each of three competing clients runs one transaction at a time.
// `attempt` returns false after a conflict.
async function compete(connect, attempt) {
  const lanes = await Promise.all([0, 1, 2].map(async () => ({client: await connect(), last: Promise.resolve()})));
  return (_, id) => {
    const lane = lanes[id % lanes.length];
    const done = lane.last.then(async () => {
      while (!await attempt(lane.client, id)) continue;
    });
    lane.last = done.catch(() => {});
    return done;
  };
}

const producers = {
  "ioredis": () => {
    const client = ioredis();
    return async (kind, id, count) => {
      if (kind === "command") return client.hincrby(name, id, 1);
      if (kind === "script") return client.eval(script, 1, name, id);
      const batch = kind === "pipeline" ? client.pipeline() : client.multi();
      for (let i = 0; i < count; i++) batch.hincrby(name, id, 1);
      for (const [error] of await batch.exec()) if (error) throw error;
    };
  },
  "ioredis-watch": () => compete(ioredis, async (client, id) => {
    await client.watch(name);
    const length = await client.llen(name);
    await think();
    return await client.multi().rpush(name, `${id} ${length}`).exec() !== null;
  }),
  "ioredis-pubsub": () => {
    const client = ioredis();
    return (_, id) => client.publish(name, id);
  },
  "node-redis": async () => {
    const client = await nodeRedis();
    return async (kind, id, count) => {
      if (kind === "command") return client.hIncrBy(name, id, 1);
      if (kind === "script") return client.eval(script, {keys: [name], arguments: [id]});
      const batch = client.multi();
      for (let i = 0; i < count; i++) batch.hIncrBy(name, id, 1);
      return kind === "pipeline" ? batch.execAsPipeline() : batch.exec();
    };
  },
  "node-redis-watch": () => compete(nodeRedis, (pool, id) => {
    const attempt = async client => {
      await client.watch(name);
      const length = await client.lLen(name);
      await think();
      return client.multi().rPush(name, `${id} ${length}`).exec().catch(error => {
        if (!(error instanceof require("@redis/client").WatchError)) throw error;
      });
    };
    return mode === "sentinel" ? pool.use(attempt) : attempt(pool);
  }),
  "node-redis-pubsub": async () => {
    const client = await nodeRedis();
    return (_, id) => client.publish(name, id);
  },
  "bullmq": () => {
    const queue = new (require("bullmq").Queue)(name, {connection}).on("error", logError);
    return (_, id) => queue.add("record", {id});
  },
};

const workers = {
  "ioredis-pubsub-worker": () => ioredis().on("message", (_, id) => record(id)).subscribe(name),
  "node-redis-pubsub-worker": async () => (await nodeRedis()).subscribe(name, record),
  "bullmq-worker": () =>
    new (require("bullmq").Worker)(name, async job => record(job.data.id), {connection}).on("error", logError),
};

async function produce() {
  const write = await producers[role]();
  readline.createInterface({input: process.stdin}).on("line", async line => {
    const [kind, id, count] = line.split(" ");
    console.log(id, await write(kind, id, Number(count)).then(() => "ok", error => JSON.stringify(String(error))));
  });
}

(workers[role] || produce)();
