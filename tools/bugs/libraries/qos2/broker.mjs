// Bug: the in-memory persistence of aedes 1.2.0 finds a packet by its broker id and counter, which a PUBREL
// lacks. A second PUBREL therefore overwrites the first, and its PUBLISH stays queued and is sent again.
// Fix: give each PUBREL an id of its own.
import { createServer } from 'node:net';
import { Aedes } from 'aedes';

const broker = await Aedes.createBroker();
if (process.env.FIXED === '1') {
  const update = broker.persistence.outgoingUpdate.bind(broker.persistence);
  broker.persistence.outgoingUpdate = (client, packet) =>
    update(client, packet.cmd === 'pubrel' ? { ...packet, brokerId: `pubrel-${packet.messageId}` } : packet);
}
createServer(broker.handle).listen(1883);
console.log('started');
