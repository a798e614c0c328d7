// Bug: in graphql-ws 4.1.1, a subscription that waits for another one to connect gives up after 2.75 s, whatever
// the retry options say (enisdenjo/graphql-ws#99).
// Fix: upgrade to 4.1.2.
const { setInterval: every, setTimeout: sleep } = require('node:timers/promises');
const WebSocket = require('ws');

function serve() {
  const { buildSchema, execute, subscribe } = require('graphql');
  const { useServer } = require('graphql-ws-fixed/lib/use/ws');
  const schema = buildSchema('type Query { up: Boolean } type Subscription { price: Int, stock: Int }');
  const subscription = { price: () => every(1000, { price: 5 }), stock: () => every(1000, { stock: 7 }) };
  useServer({ schema, execute, subscribe, roots: { subscription } }, new WebSocket.Server({ port: 80 }));
}

/** The client is written for browsers, where an `error` event needs no listener. */
class QuietWebSocket extends WebSocket {
  constructor(...args) {
    super(...args);
    this.on('error', () => {});
    // A subscriber only listens, so both versions would wait forever on a connection that has died.
    this.on('upgrade', ({ socket }) => socket.setKeepAlive(true, 5000));
  }
}

function watch() {
  const { createClient } =
    process.env.FIXED === '1' ? require('graphql-ws-fixed') : require('graphql-ws-buggy');
  const client = createClient({
    url: 'ws://server/',
    webSocketImpl: QuietWebSocket,
    retryAttempts: Infinity,
    retryWait: () => sleep(1000),
  });
  for (const field of ['price', 'stock'])
    client.subscribe(
      { query: `subscription { ${field} }` },
      {
        next: () => console.log('ok'),
        error(error) {
          if (error.message?.includes('never settled')) console.log('wrong: a subscription gave up');
          else process.exit(1);
        },
        complete: () => {},
      },
    );
}

if (process.argv[2] === 'server') serve();
else watch();
