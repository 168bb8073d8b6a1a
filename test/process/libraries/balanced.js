// Usage: node balanced.js ioredis|bullmq|socket.io PORT
// Three instances of an application, with the library's default settings. For each input line, prints "ok" if all
// three work and reach each other, and otherwise what failed. The line "all" also checks BullMQ's lists of workers.
"use strict";
const assert = require("assert");
const {once} = require("events");
const http = require("http");
const readline = require("readline");
const {setTimeout: sleep} = require("timers/promises");
const Redis = require("ioredis");

const connection = {host: "127.0.0.1", port: Number(process.argv[3])};
const logError = error => console.error(String(error));
const received = new Set();

// One at a time, so that round robin gives each server a connection of each kind.
async function three(create) {
  return [await create(0), await create(1), await create(2)];
}

async function connect() {
  const client = new Redis(connection).on("error", logError);
  await client.ping();
  return client;
}

async function expect(token, count) {
  const arrived = () => [...received].filter(text => text.startsWith(`${token} `)).length;
  for (let i = 0; i < 50 && arrived() < count; i++) await sleep(10);
  assert(arrived() === count, `${arrived()} of ${count} arrived`);
}

const applications = {
  "ioredis": async () => {
    const writers = await three(connect);
    await three(async n => (await connect()).on("message", (_, text) => received.add(`${text} ${n}`)).subscribe("news"));
    return async token => {
      await Promise.all(writers.map(writer => writer.incr("counter")));
      await Promise.all(writers.map((writer, n) => writer.publish("news", `${token} ${n}`)));
      await expect(token, 9);
    };
  },
  // A queue for each worker, because a shared one would hide a worker that hangs.
  "bullmq": async () => {
    const {Queue, Worker} = require("bullmq");
    const ready = async part => {
      await part.on("error", logError).waitUntilReady();
      return part;
    };
    const queues = await three(n => ready(new Queue(`jobs${n}`, {connection})));
    await three(n => ready(new Worker(`jobs${n}`, async job => void received.add(`${job.data.token} ${n}`), {connection})));
    return async (token, line) => {
      await Promise.all(queues.map(queue => queue.add("job", {token})));
      await expect(token, 3);
      if (line !== "all") return;
      for (const queue of queues) assert((await queue.getWorkers()).length === 1, "a worker is not listed once");
    };
  },
  "socket.io": async () => {
    const {createAdapter} = require("@socket.io/redis-adapter");
    const {Server} = require("socket.io");
    const {io} = require("socket.io-client");
    const publishers = await three(connect);
    const servers = await three(async n => {
      const adapter = createAdapter(publishers[n], await connect());
      const listener = http.createServer().listen(0, "127.0.0.1");
      const server = new Server(listener, {adapter});
      await once(listener, "listening");
      io(`http://127.0.0.1:${listener.address().port}`).on("news", text => received.add(`${text} ${n}`));
      await once(server, "connection");
      return server;
    });
    return async token => {
      servers.forEach((server, n) => server.emit("news", `${token} ${n}`));
      await expect(token, 9);
      for (const server of servers) assert((await server.fetchSockets()).length === 3, "a user is missing");
    };
  },
};

async function main() {
  const attempt = await applications[process.argv[2]]();
  let count = 0;
  readline.createInterface({input: process.stdin})
    .on("line", async line => console.log(await attempt(count++, line).then(() => "ok", error => error.message)))
    .on("close", () => process.exit(0));
}

main();
