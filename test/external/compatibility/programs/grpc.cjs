const { promisify } = require('node:util');
const grpc = require('@grpc/grpc-js');
const { serve } = require('./serve.cjs');

const [serialize, deserialize] = [(text) => Buffer.from(text), String];
const service = {
  greet: {
    path: '/Greeter/Greet',
    requestSerialize: serialize,
    requestDeserialize: deserialize,
    responseSerialize: serialize,
    responseDeserialize: deserialize,
  },
};
const server = new grpc.Server();
server.addService(service, { greet: (_, respond) => respond(null, 'hello') });
server.bindAsync('0.0.0.0:4000', grpc.ServerCredentials.createInsecure(), () => {});

const client = new (grpc.makeGenericClientConstructor(service))(
  'app:4000',
  grpc.credentials.createInsecure(),
);
serve(() => promisify(client.greet.bind(client))('hi'));
