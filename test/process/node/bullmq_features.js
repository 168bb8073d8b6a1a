// Usage: node bullmq_features.js PORT
// Runs BullMQ's heaviest scripts with their default batch sizes, and exits with status 1 on any error.
"use strict";
const assert = require("assert");
const {FlowProducer, Queue, QueueEvents, Worker} = require("bullmq");

const connection = {host: "127.0.0.1", port: Number(process.argv[2])};
const COUNT = 1500;
const fail = error => {
  console.error(error);
  process.exit(1);
};
const many = opts => Array.from({length: COUNT}, (_, i) => ({name: "job", data: {i}, opts}));

async function main() {
  const queue = new Queue("features", {connection}).on("error", fail);
  await queue.addBulk(many({delay: 3600 * 1000}));
  await queue.promoteJobs();
  assert.strictEqual(await queue.getWaitingCount(), COUNT);
  assert.strictEqual((await queue.clean(0, 0, "wait")).length, COUNT);
  await queue.addBulk(many({priority: 2}));
  await queue.drain();

  const events = new QueueEvents("features", {connection}).on("error", fail);
  await events.waitUntilReady();
  const work = async job => {
    assert.ok(job.name !== "flaky" || job.attemptsMade > 0);
    await job.updateProgress(50);
    return job.name === "parent" ? Object.values(await job.getChildrenValues()).length : job.data;
  };
  const worker = new Worker("features", work, {connection, limiter: {max: 1000, duration: 100}}).on("error", fail);
  const data = {text: "x".repeat(1 << 20)};
  const flaky = await queue.add("flaky", data, {attempts: 2, backoff: 1, deduplication: {id: "one"}});
  assert.deepStrictEqual(await flaky.waitUntilFinished(events), data);
  const children = Array(5).fill({name: "child", queueName: "features", data: 1});
  const flow = await new FlowProducer({connection}).add({name: "parent", queueName: "features", children});
  assert.strictEqual(await flow.job.waitUntilFinished(events), 5);
  await queue.upsertJobScheduler("hourly", {every: 3600 * 1000});
  await worker.close();

  await queue.addBulk(many({}));
  await queue.obliterate({force: true});
  assert.strictEqual(await queue.count(), 0);
}

main().then(() => process.exit(0), fail);
