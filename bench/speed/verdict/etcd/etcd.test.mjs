import { etcd } from 'detcd';
import { simTest } from 'detcd/vitest';

const registers = {
  machines: { etcd: etcd({ members: 3 }) },
  *workload(client) {
    for (let count = 0; !client.over; count++) {
      yield* client.put(client.random.pick(['x', 'y']), `${client.number}-${count}`);
      yield* client.get(client.random.pick(['x', 'y']));
      yield* client.sleep(100);
    }
  },
};

simTest('etcd survives random faults', { ...registers, seeds: 12 });
simTest('an unsynced write is acknowledged', { ...registers, bugs: ['respond-before-fsync'], seeds: 50 });
