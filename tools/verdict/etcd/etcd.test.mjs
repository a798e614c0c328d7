import { etcd } from 'detcd';
import { simTest } from 'detcd/vitest';

const machines = { etcd: etcd({ members: 3 }) };

simTest('etcd survives random faults', { machines, seeds: 12 });
simTest('an unsynced write is acknowledged', { machines, bugs: ['respond-before-fsync'], seeds: 50 });
