import { simTest } from 'detcd/vitest';
import { expect } from 'vitest';

simTest('each hears of itself alone, and all are answered in the end', {
  etcd: { members: 3 },
  machines: {
    metad: { program: './main.js', args: ['--etcd', 'etcd:2379'] },
    guest: { program: './guest.js', count: 2, env: { ETCD: 'etcd:2379' }, mayFail: true },
  },
  seeds: 5,
  check({ notes }) {
    for (const { machine, host } of notes('self')) expect(host.name).toBe(machine);
    expect(
      new Set(
        notes('self')
          .filter(({ atMs }) => atMs > 27_000)
          .map(({ machine }) => machine),
      ).size,
    ).toBe(2);
  },
});
