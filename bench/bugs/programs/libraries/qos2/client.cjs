// Publishes or receives 60 messages with QoS 2 (exactly once), in a persistent session.
const mqtt = require('mqtt');

const role = process.env.HOSTNAME;
const client = mqtt.connect('mqtt://broker', {
  clientId: role,
  clean: false,
  keepalive: 2,
  connectTimeout: 2000,
});
client.on('error', (error) => console.log('error', error.message));
console.log('started');

if (role === 'sub') {
  client.on('message', (_, n) => console.log('received', { n: Number(n) })).subscribe('t', { qos: 2 });
} else {
  let count = 0;
  setInterval(() => {
    const n = ++count;
    if (n <= 60)
      client.publish('t', String(n), { qos: 2 }, (error) => console.log(error ? 'failed' : 'sent', { n }));
  }, 300);
}
for (const event of ['connect', 'close']) client.on(event, () => console.log(event));
for (const event of ['packetsend', 'packetreceive'])
  client.on(event, ({ cmd, messageId, payload }) =>
    console.log(event, cmd, messageId ?? '', String(payload ?? '')),
  );
