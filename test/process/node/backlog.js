// Usage: node backlog.js CASE PORT
// One operation of BullMQ, Bull or Bee-Queue on a large backlog, for test_backlogs.py. Exits with status 1 if it fails.
// The library adds one job, and the backlog is copies of it: adding each would take minutes.
"use strict";
const assert = require("assert");
const {once} = require("events");
const Bee = require("bee-queue");
const Bull = require("bull");
const {FlowProducer, Queue, Worker} = require("bullmq");
const Redis = require("ioredis");

const BACKLOG = 100000, BULK = 10000, KEPT = 1000, CHUNK = 5000;
const NAME = "customer-notifications", RETRIES = {attempts: 5, backoff: {type: "exponential", delay: 1000}};
const connection = {host: "127.0.0.1", port: Number(process.argv[3])};
const redis = new Redis(connection);
const order = (id, size) => ({id, to: `customer${id}@example.com`, template: "receipt", text: "lorem ipsum ".repeat(size / 12)});
const bulk = more => Array.from({length: BULK}, (_, id) => ({name: "mail", data: order(id, 950), ...more}));

function fail(error) {
  console.error(error);
  process.exit(1);
}

// Runs the Lua statements for i from 1 to BACKLOG, with a distinct JSON text of 1 KB in `data`.
async function seed(statements) {
  const script = `for i = ARGV[1], ARGV[2] do local data = '{"n":' .. i .. ',' .. ARGV[3] ${statements} end`;
  for (let first = 1; first <= BACKLOG; first += CHUNK)
    await redis.eval(script, 0, first, first + CHUNK - 1, JSON.stringify(order(0, 950)).slice(1));
}

// Bull and BullMQ have the same layout.
async function seedBull(queue, state) {
  await queue.add("mail", order(0, 950), {jobId: "template"});
  await redis.del("bull:q:wait");
  const add = state === "wait" ? "'lpush', 'bull:q:wait'" : `'zadd', 'bull:q:${state}', i`;
  await seed(`redis.call('copy', 'bull:q:template', 'bull:q:old' .. i)
              redis.call('hset', 'bull:q:old' .. i, 'data', data, 'finishedOn', i) redis.call(${add}, 'old' .. i)`);
  return queue;
}

async function checkTrim(queue, worker) {
  const completed = once(worker, "completed");
  await queue.add("mail", order(0, 950), {removeOnComplete: KEPT});
  await completed;
  assert.equal(await redis.zcard("bull:q:completed"), KEPT);
  await checkDeleted();
}

const checkDeleted = async () => assert(await redis.dbsize() < 2 * KEPT);
const bullmq = () => new Queue("q", {connection});
const bullmqWorker = () => new Worker("q", async () => {}, {connection}).on("error", fail).on("failed", (_, error) => fail(error));
const bull = () => new Bull("q", {redis: connection}).on("error", fail).on("failed", (_, error) => fail(error));

function bullWorker(queue) {
  queue.process("mail", async () => {});
  return queue;
}

const cases = {
  async bullmq_trim() {
    await checkTrim(await seedBull(bullmq(), "completed"), bullmqWorker());
  },
  async bullmq_clean() {
    assert.equal((await (await seedBull(bullmq(), "completed")).clean(0, 0)).length, BACKLOG);
    await checkDeleted();
  },
  async bullmq_release() {
    await seedBull(bullmq(), "delayed");
    await once(bullmqWorker(), "completed");
  },
  async bullmq_drain() {
    await (await seedBull(bullmq(), "wait")).drain();
    await checkDeleted();
  },
  async bullmq_above_quota() {
    await bullmq().addBulk(bulk({opts: {removeOnComplete: true}}).map((job, id) =>
      ({...job, opts: {...job.opts, ...[{}, {priority: 1}, {delay: 1}][id % 3]}})).slice(0, 4000));
    await redis.config("set", "maxmemory", 100000);
    let completed = 0;
    await new Promise(resolve => new Worker("q", async () => "sent", {connection, concurrency: 50, skipStalledCheck: true})
      .on("error", fail).on("completed", () => ++completed === 4000 && resolve()));
    await checkDeleted();
  },
  async bullmq_bulk() {
    await new Queue(NAME, {connection}).addBulk(bulk({opts: RETRIES}));
    assert.equal(await redis.llen(`bull:${NAME}:wait`), BULK);
  },
  async bullmq_flow() {
    await new FlowProducer({connection}).add({name: "all", queueName: "monthly-invoices",
                                              children: bulk({queueName: NAME, opts: RETRIES})});
    assert.equal(await redis.llen(`bull:${NAME}:wait`), BULK);
  },
  async bull_trim() {
    const queue = await seedBull(bull(), "completed");
    await checkTrim(queue, bullWorker(queue));
  },
  async bull_release() {
    await once(bullWorker(await seedBull(bull(), "delayed")), "completed");
  },
  async bull_drain() {
    await (await seedBull(bull(), "wait")).empty();
    await checkDeleted();
  },
  async bull_bulk() {
    await bull().addBulk(bulk());
    assert.equal(await redis.llen("bull:q:wait"), BULK);
  },
  async bee_release() {
    await seed(`redis.call('hset', 'bq:q:jobs', i, '{"data":' .. data .. ',"options":{},"status":"created"}')
                redis.call('zadd', 'bq:q:delayed', i, i)`);
    const queue = new Bee("q", {redis: connection, activateDelayedJobs: true}).on("error", fail);
    queue.process(() => new Promise(() => {}));
    assert.deepEqual(await once(queue, "raised jobs"), [BACKLOG]);
    await queue.destroy();
    await checkDeleted();
  },
};

cases[process.argv[2]]().then(() => process.exit(0), fail);
