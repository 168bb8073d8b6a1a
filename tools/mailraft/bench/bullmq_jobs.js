// Empty BullMQ jobs from end to end: each producer adds a job and waits until the worker has completed it.
//
//   node bullmq_jobs.js PORT PRODUCERS SECONDS
//
// Prints the same line of JSON as load.c. Any error ends the run.
'use strict';
const {Queue, Worker} = require('bullmq');

const WARM_UP_MS = 700; // for the JIT compiler
const TIMEOUT_MS = 30000;
const [port, producers, seconds] = process.argv.slice(2).map(Number);
const waits = [], onCompleted = [];
let sent = 0;

function fail(error) {
  console.error(`bullmq_jobs.js: ${error}`);
  process.exit(69);
}

async function produce(queue, producer, begin, end) {
  for (let now = performance.now(); now < end; sent++) {
    const due = now, completed = new Promise(resolve => { onCompleted[producer] = resolve; });
    await queue.add('job', {producer, body: 'v'.repeat(100)}, {removeOnComplete: true});
    await completed;
    now = performance.now();
    if (now >= begin && now < end) waits.push(now - due);
  }
}

async function main() {
  const connection = {host: '127.0.0.1', port}, name = `bench-${process.pid}`;
  const queue = new Queue(name, {connection}).on('error', fail);
  const worker = new Worker(name, async () => {}, {connection, concurrency: producers}).on('error', fail);
  worker.on('completed', job => onCompleted[job.data.producer]());
  setTimeout(fail, 1000 * seconds + TIMEOUT_MS, 'a job was not completed');
  await Promise.all([queue.waitUntilReady(), worker.waitUntilReady()]);
  const begin = performance.now() + WARM_UP_MS;
  await Promise.all(Array.from({length: producers}, (_, one) => produce(queue, one, begin, begin + 1000 * seconds)));
  const sorted = Float64Array.from(waits).sort(), used = process.resourceUsage();
  const part = share => sorted[Math.floor(share * (sorted.length - 1))] ?? 0;
  console.log(JSON.stringify({
    sent, rate: waits.length / seconds, p50: part(0.5), p99: part(0.99), p999: part(0.999), longest: part(1),
    errors: 0, cpu: (used.userCPUTime + used.systemCPUTime) / sent,
  }));
  process.exit(0);
}

main().catch(fail);
