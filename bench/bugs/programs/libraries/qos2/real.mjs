// The subscriber sends PUBREC for two messages, loses its connection and returns. The broker must then send
// PUBREL for each, and no PUBLISH (MQTT 3.1.1, sections 4.3.3 and 4.4).
import { on } from 'node:events';
import { connect, createServer } from 'node:net';
import { Aedes } from 'aedes';
import packets from 'mqtt-packet';
import { conclude, listen } from '../../confirm.ts';

const broker = await Aedes.createBroker();
const port = await listen(createServer(broker.handle));

async function join() {
  const socket = connect(port, '127.0.0.1');
  const parser = packets.parser();
  const incoming = on(parser, 'packet');
  socket.on('data', (chunk) => parser.parse(chunk));
  const send = (packet) => socket.write(packets.generate(packet));
  const receive = async () => (await incoming.next()).value[0];
  send({ cmd: 'connect', clientId: 'sub', clean: false });
  await receive();
  return { socket, send, receive };
}

const first = await join();
first.send({ cmd: 'subscribe', messageId: 1, subscriptions: [{ topic: 't', qos: 2 }] });
await first.receive();
for (const payload of ['A', 'B']) {
  broker.publish({ topic: 't', qos: 2, payload }, () => {});
  first.send({ cmd: 'pubrec', messageId: (await first.receive()).messageId });
  await first.receive();
}
first.socket.destroy();

const second = await join();
const resent = [await second.receive(), await second.receive()];
conclude('pubrel, pubrel', resent.map(({ cmd, payload }) => `${cmd} ${payload ?? ''}`.trim()).join(', '));
