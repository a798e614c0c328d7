// Bug: when a keep-alive ping times out, the server of @grpc/grpc-js 1.13.3 only starts a graceful close, so
// the dead connection and its calls stay open (grpc/grpc-node#2953).
// Fix: upgrade to 1.14.7.
const grpc = process.env.FIXED === '1' ? require('grpc-js-fixed') : require('grpc-js-buggy');

const keepAlive = { 'grpc.keepalive_time_ms': 10_000, 'grpc.keepalive_timeout_ms': 5000 };
const encode = (message) => Buffer.from(JSON.stringify(message));
const service = {
  join: {
    path: '/Presence/Join',
    requestStream: false,
    responseStream: true,
    requestSerialize: encode,
    requestDeserialize: JSON.parse,
    responseSerialize: encode,
    responseDeserialize: JSON.parse,
  },
};

function serve() {
  const online = new Set();
  const server = new grpc.Server(keepAlive);
  server.addService(service, { join: (call) => online.add(call.on('cancelled', () => online.delete(call))) });
  server.bindAsync('0.0.0.0:50051', grpc.ServerCredentials.createInsecure(), () => {});
  setInterval(() => online.forEach((call) => call.write({ online: online.size })), 1000);
}

function stayOnline(client) {
  client
    .join({})
    .on('data', ({ online }) => console.log(online === 1 ? 'ok' : 'stale calls are open'))
    .on('error', () => {})
    .on('status', () => {
      console.log('ended');
      setTimeout(() => stayOnline(client), 1000);
    });
}

if (process.argv[2] === 'server') serve();
else {
  const Client = grpc.makeGenericClientConstructor(service, 'Presence');
  stayOnline(new Client('server:50051', grpc.credentials.createInsecure(), keepAlive));
}
