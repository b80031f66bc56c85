const grpc = require('@grpc/grpc-js');

// Messages are sent back as they came, so the server needs no schema.
const same = (bytes) => bytes;
const method = (name, stream) => ({ path: `/apps.Echo/${name}`, requestStream: stream, responseStream: stream, requestDeserialize: same, responseSerialize: same });
const trailer = () => grpc.Metadata.fromHttp2Headers({ version: process.env.VERSION });

const server = new grpc.Server();
server.addService({ once: method('Once', false), each: method('Each', true) }, {
  once: (call, answer) => answer(null, call.request, trailer()),
  each: (call) => call.on('data', (message) => call.write(message)).on('end', () => call.end(trailer())),
});

process.on('SIGTERM', () => process.exit());
server.bindAsync('0.0.0.0:50051', grpc.ServerCredentials.createInsecure(), (error) => {
  if (error) throw error;
});
