import { etcd, node, scenario } from 'detcd';
import { simTest } from 'detcd/vitest';

const env = { ETCD: 'etcd:2379' };
const deploying = (more: Record<string, string>) =>
  scenario({
    machines: {
      etcd: etcd({ members: 3 }),
      service: node('./service.ts', { env: { ...env, ...more } }),
      admin: node('./admin.ts', { env }),
    },
    durationMs: 3000,
    nemesis: { faults: [] }, // this race occurs without any faults
    check: ({ logs, services }) =>
      logs('configured').at(-1)?.value === services.etcd.keys().config || 'it missed the change',
  });

simTest('read, then watch', { ...deploying({}), seeds: 10, finds: 'scenario/check' });
simTest('watch from the revision that was read', { ...deploying({ FROM_REVISION: 'on' }), seeds: 10 });
