import { programs } from 'detcd/programs';
import { simTest } from 'detcd/vitest';

const env = { ETCD: 'etcd:2379' };
const deploying = (more: Record<string, string>) =>
  programs({
    etcd: { members: 3 },
    machines: {
      service: { program: './service.ts', env: { ...env, ...more } },
      admin: { program: './admin.ts', env },
    },
    durationMs: 3000,
    *story() {}, // a race needs no fault
    check: ({ notes, keys }) => notes('configured').at(-1)?.value === keys().config || 'it missed the change',
  });

simTest('read, then watch', { ...deploying({}), seeds: 10, finds: /missed the change/ });
simTest('watch from the revision that was read', { ...deploying({ FROM_REVISION: 'on' }), seeds: 10 });
