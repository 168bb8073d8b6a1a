// Empty BullMQ jobs, which producers add as fast as they can while one worker runs them.
//
//   node bullmq_backlog.js PORT PRODUCERS SECONDS
//
// The rate counts until the last job is complete, so SECONDS only sets the number of jobs.
// Prints the same line of JSON as load.c. Any error ends the run.
'use strict';
const {Queue, Worker} = require('bullmq');

const JOBS_PER_SECOND = 2500;
const TIMEOUT_MS = 30000;
const [port, producers, seconds] = process.argv.slice(2).map(Number);
const jobs = Math.ceil(JOBS_PER_SECOND * seconds), waits = [];
let sent = 0;

function fail(error) {
  console.error(`bullmq_backlog.js: ${error}`);
  process.exit(69);
}

async function produce(queue) {
  while (sent < jobs) {
    sent++;
    await queue.add('job', {added: performance.now()});
  }
}

async function main() {
  const connection = {host: '127.0.0.1', port}, name = `bench-${process.pid}`;
  const queue = new Queue(name, {connection}).on('error', fail);
  const options = {connection, concurrency: producers, removeOnComplete: {count: 0}};
  const worker = new Worker(name, async () => {}, options).on('error', fail);
  const stalled = setTimeout(fail, TIMEOUT_MS, 'a job was not completed');
  const completed = new Promise(resolve => worker.on('completed', job => {
    stalled.refresh();
    if (waits.push(performance.now() - job.data.added) === jobs) resolve();
  }));
  await Promise.all([queue.waitUntilReady(), worker.waitUntilReady()]);
  const begin = performance.now();
  await Promise.all([completed, ...Array.from({length: producers}, () => produce(queue))]);
  const rate = 1000 * jobs / (performance.now() - begin);
  const sorted = Float64Array.from(waits).sort(), used = process.resourceUsage();
  const part = share => sorted[Math.floor(share * (sorted.length - 1))];
  console.log(JSON.stringify({
    sent, rate, p50: part(0.5), p99: part(0.99), p999: part(0.999), longest: part(1),
    errors: 0, cpu: (used.userCPUTime + used.systemCPUTime) / sent,
  }));
  process.exit(0);
}

main().catch(fail);
