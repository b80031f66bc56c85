// Each request needs one connection of a pool, as if to a database.
const http = require("node:http");
const os = require("node:os");
const { setTimeout: sleep } = require("node:timers/promises");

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

const server = http.createServer(async (request, response) => {
  await acquire();
  if (request.url === "/") {
    await sleep(1000 * Number(process.env.REQUEST_SECONDS));
  }
  release();

  response.setHeader("X-Task", os.hostname());
  response.end(`${request.socket.localAddress}:${request.socket.localPort}`);
});

server.listen(8000, "0.0.0.0");
process.on("SIGTERM", () => server.close());
