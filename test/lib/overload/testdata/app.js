// Each request needs one connection of a pool, as if to a database.
const { randomBytes } = require("node:crypto");
const fs = require("node:fs");
const http = require("node:http");
const os = require("node:os");
const { setTimeout: sleep } = require("node:timers/promises");
const { gzipSync } = require("node:zlib");

const page = fs.readFileSync("/page.html");
const megabyte = gzipSync(randomBytes(1e6), { level: 0 });

let free = Number(process.env.WORKERS);
/** @type {Array<(value?: unknown) => void>} */
const waiting = [];

/** @returns {Promise<void>} */
async function acquire() {
  if (free > 0) {
    free--;
  } else {
    await new Promise((resolve) => waiting.push(resolve));
  }
}

/** @returns {void} */
function release() {
  const next = waiting.shift();
  if (next) {
    next();
  } else {
    free++;
  }
}

/** @param {string} path @returns {number} */
function secondsOfWork(path) {
  const slowdown = process.uptime() < Number(process.env.WARM_UP_SECONDS) ? 4 : 1;
  const seconds = slowdown * Number(process.env.REQUEST_SECONDS);
  if (path === "/" || path === "/slow.js") {
    return seconds;
  }
  return path.startsWith("/api/") ? seconds / 3 : 0;
}

/** @param {http.ServerResponse} response @param {string} type @returns {Promise<void>} */
async function trickle(response, type) {
  response.setHeader("Content-Type", type);
  for (let second = 0; second < 20; second++) {
    response.write(`data: ${second}\n\n`);
    await sleep(1000);
  }
  response.end();
}

const server = http.createServer(async (request, response) => {
  const [, action, milliseconds] = request.url.split("/");
  if (action === "wait") { // as for a message or an outside API, without the pool
    await sleep(Number(milliseconds));
    return response.setHeader("Content-Type", "text/html").end(page);
  }
  if (action === "stall") { // blocks the event loop, without using a processor
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, Number(milliseconds));
    return response.end("{}");
  }

  await acquire();
  const seconds = secondsOfWork(request.url);
  if (seconds > 0) {
    await sleep(1000 * seconds);
  }
  release();

  response.setHeader("X-Task", os.hostname());
  response.setHeader("Cache-Control", "no-store");
  switch (request.url) {
    case "/":
      return response.setHeader("Content-Type", "text/html").end(page);
    case "/address":
      return response.end(`${request.socket.localAddress}:${request.socket.localPort}`);
    case "/gzipped": // without a length, as from nginx or Express
      return response.writeHead(200, { "Content-Type": "text/html", "Content-Encoding": "gzip" }).end(megabyte);
    case "/download":
      return response.setHeader("Content-Type", "application/gzip").end(megabyte);
    case "/export":
      return trickle(response, "text/csv");
    case "/events":
      return trickle(response, "text/event-stream");
    default:
      return response.end("{}");
  }
});

server.listen(8000, "0.0.0.0");
process.on("SIGTERM", () => server.close());
