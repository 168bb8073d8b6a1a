// Concurrent tasks that share one ioredis connection with default options, as in a typical application.
//
//   node tasks.js PORT TASKS SECONDS KEYS VALUE_BYTES GETS_PER_100
//
// Uses the keys and values of load.c, checks each reply, and prints the same line of JSON.
'use strict';
const Redis = require('ioredis');

const WARM_UP_MS = 500; // longer than load.c's, for the JIT compiler
const DIGITS = 12;
const [port, tasks, seconds, keys, valueBytes, gets] = process.argv.slice(2).map(Number);
const padding = 'v'.repeat(valueBytes - DIGITS);
const waits = [];
let sent = 0, right = 0, errors = 0;

async function task(redis, begin, end) {
  for (let now = performance.now(); now < end;) {
    const digits = String(Math.floor(Math.random() * keys)).padStart(DIGITS, '0');
    const key = 'key:' + digits, value = digits + padding, reads = Math.random() * 100 < gets, due = now;
    let reply;
    try {
      reply = await (reads ? redis.get(key) : redis.set(key, value));
    } catch (error) {
      reply = error.message;
    }
    now = performance.now();
    sent++;
    if (reply !== (reads ? value : 'OK')) {
      if (errors++ === 0) console.error(`tasks.js: the first error: ${reply}`);
    } else if (now >= begin && now < end) {
      right++;
    }
    if (due >= begin) waits.push(now - due);
  }
}

async function main() {
  const redis = new Redis(port, '127.0.0.1');
  redis.on('close', () => {
    console.error('tasks.js: the connection closed');
    process.exit(69);
  });
  await redis.ping();
  const begin = performance.now() + WARM_UP_MS;
  await Promise.all(Array.from({length: tasks}, () => task(redis, begin, begin + 1000 * seconds)));
  const sorted = Float64Array.from(waits).sort(), used = process.resourceUsage();
  const part = share => sorted[Math.floor(share * (sorted.length - 1))] ?? 0;
  console.log(JSON.stringify({
    sent, rate: right / seconds, p50: part(0.5), p99: part(0.99), p999: part(0.999), longest: part(1), errors,
    cpu: (used.userCPUTime + used.systemCPUTime) / sent, sleeps: used.voluntaryContextSwitches,
  }));
  process.exit(0);
}

main();
