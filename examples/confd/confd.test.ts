import { simTest } from 'detcd/vitest';
import { expect } from 'vitest';

simTest('only whole, checked files are loaded, and in the end the newest', {
  etcd: { members: 3 },
  machines: {
    web: { program: './simulated.js', files: { '/etc/app.template': 'port {{app.port}}' } },
    admin: { program: './admin.js', env: { ETCD: 'etcd:2379' }, mayFail: true },
  },
  seeds: 8,
  settleMs: 40_000,
  check({ notes, keys }) {
    for (const { content } of notes('loaded')) expect(content).toMatch(/^port \d+$/);
    expect(notes('loaded').at(-1)?.content).toBe(`port ${keys()['/app/port']}`);
  },
});
