// Bug: the in-memory persistence of aedes 1.2.0 finds a packet by its broker id and counter, which a PUBREL
// lacks. A second PUBREL therefore overwrites the first, and its PUBLISH stays queued and is sent again.
// Fix: give each PUBREL an id of its own.
import { createServer } from 'node:net';
import { Aedes } from 'aedes';

const broker = await Aedes.createBroker();
if (process.env.FIXED === '1') {
  const update = broker.persistence.outgoingUpdate.bind(broker.persistence);
  // A PUBREL that is sent again has a new counter, so it needs a new id, too. Otherwise it would not be found.
  let count = 0;
  broker.persistence.outgoingUpdate = (client, packet) =>
    update(client, packet.cmd === 'pubrel' ? { ...packet, brokerId: `pubrel-${++count}` } : packet);
}
createServer(broker.handle).listen(1883);
console.log('started');
