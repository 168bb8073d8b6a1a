// Usage: node queue_jobs.js produce|work SENTINEL-PORT...
// A BullMQ application for test_queues.py, whose job appends its number to the file $QUEUE_DONE.
// The producer enqueues the number on each input line, and prints "ok" once that is acknowledged, or the error.
"use strict";
const fs = require("fs");
const readline = require("readline");
const {Queue, QueueEvents, Worker} = require("bullmq");

const sentinels = process.argv.slice(3).map(port => ({host: "127.0.0.1", port: Number(port)}));
const connection = {name: "test", sentinels};
const logError = error => console.error(String(error));

async function produce() {
  const queue = new Queue("jobs", {connection}).on("error", logError);
  for await (const line of readline.createInterface({input: process.stdin})) {
    // With its own ID, a job is not added twice when ioredis resends the command.
    const options = {jobId: `job-${line}`, priority: Number(line) % 3, delay: Number(line) % 10 === 0 ? 20 : 0};
    console.log(await queue.add("record", Number(line), options).then(() => "ok", String));
  }
  await queue.close();
}

function work() {
  const record = async job => fs.appendFileSync(process.env.QUEUE_DONE, `${String(job.data).padStart(7, "0")}\n`);
  const options = {connection, concurrency: 4, stalledInterval: 2000, maxStalledCount: 20};
  new Worker("jobs", record, options).on("error", logError);
  new QueueEvents("jobs", {connection}).on("error", logError).on("completed", () => console.log("completed"));
}

({produce, work})[process.argv[2]]();
