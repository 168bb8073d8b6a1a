// Usage: node socket_io.js PORT...
// Starts a socket.io server with one user for each port. For each input line, prints how many users the first one finds.
"use strict";
const {once} = require("events");
const http = require("http");
const readline = require("readline");
const {createAdapter} = require("@socket.io/redis-adapter");
const Redis = require("ioredis");
const {Server} = require("socket.io");
const {io} = require("socket.io-client");

async function start(port) {
  const connect = () => new Redis(Number(port), "127.0.0.1");
  const listener = http.createServer().listen(0, "127.0.0.1");
  const server = new Server(listener, {adapter: createAdapter(connect(), connect())});
  await once(listener, "listening");
  io(`http://127.0.0.1:${listener.address().port}`);
  await once(server, "connection");
  return server;
}

async function main() {
  const [first] = await Promise.all(process.argv.slice(2).map(start));
  readline.createInterface({input: process.stdin})
    .on("line", async () => console.log(await first.fetchSockets().then(users => String(users.length), String)))
    .on("close", () => process.exit(0));
}

main();
