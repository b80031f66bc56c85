const http = require('node:http');
const { setTimeout: sleep } = require('node:timers/promises');
const { WebSocketServer } = require('ws');

const server = http.createServer(async (request, response) => {
  response.setHeader('X-Version', process.env.VERSION);
  const url = new URL(request.url, 'http://live.test');
  if (url.pathname === '/echo') {
    request.pipe(response); // answers while the upload still arrives
    return;
  }
  response.setHeader('Content-Type', 'text/event-stream');
  for (const word of url.searchParams.getAll('word')) {
    response.write(`data: ${word}\n\n`);
    await sleep(100);
  }
  response.end();
});

new WebSocketServer({ server }).on('connection', (socket) => {
  socket.on('error', console.error);
  socket.on('message', (data) => socket.send(data));
  socket.send(process.env.VERSION);
});

process.on('SIGTERM', () => process.exit()); // it finishes nothing: only the drain saves a request
server.listen(3000);
