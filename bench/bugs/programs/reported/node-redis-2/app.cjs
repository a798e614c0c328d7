// Bug: redis 2.6.4 keeps its parser across a reconnect, so it takes the new connection's replies for the rest
// of an interrupted message (redis/node-redis#1190).
// Fix: upgrade to 2.6.5.
const { createClient } = process.env.FIXED === '1' ? require('redis-2-fixed') : require('redis-2-buggy');

const report = 'x'.repeat(100_000);
const client = createClient({ host: 'redis', retry_strategy: () => 1000 });
client.on('error', ({ message }) => message.includes('Protocol error') && console.log('wrong:', message));

// The client has no option for a socket timeout.
client.on('connect', () => {
  const { stream } = client;
  stream.setTimeout(10_000, () => stream.destroy());
});

const publish = () => client.publish('reports', report, () => setTimeout(publish, 500));
const subscribe = () => client.subscribe('reports', (error) => error && setTimeout(subscribe, 500));

if (process.argv[2] === 'publisher') publish();
else {
  client.on('connect', () => console.log('connected')).on('ready', () => console.log('ready'));
  client.on('message', (_, text) => console.log(text === report ? 'ok' : 'wrong: a message is corrupt'));
  subscribe();
}
