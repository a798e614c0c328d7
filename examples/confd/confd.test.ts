import { etcd, node } from 'detcd';
import { simTest } from 'detcd/vitest';
import { expect } from 'vitest';

simTest('only complete, checked files are loaded, and the last one is the newest', {
  machines: {
    etcd: etcd({ members: 3 }),
    web: node('./simulated.js', { files: { '/etc/app.template': 'port {{app.port}}' } }),
    admin: node('./admin.js', { env: { ETCD: 'etcd:2379' }, mayFail: true }),
  },
  seeds: 8,
  recoveryMs: 40_000,
  check({ logs, services }) {
    for (const { content } of logs('loaded')) expect(content).toMatch(/^port \d+$/);
    expect(logs('loaded').at(-1)?.content).toBe(`port ${services.etcd.keys()['/app/port']}`);
  },
});
