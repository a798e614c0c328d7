import { node, none, postgres, scenario } from 'detcd';
import { simTest } from 'detcd/vitest';

const blog = (env: Record<string, string>) =>
  scenario({
    machines: { db: postgres({ setup: './schema.sql', replicas: 1 }), blog: node('./blog.ts', { env }) },
    check: ({ logs }) => none(logs('shown').filter(({ found }) => !found)),
  });

simTest('an author does not see a new post', {
  ...blog({}),
  seeds: 10,
  finds: { id: 'scenario/check', subject: 'unexpectedItem' },
});
simTest("comparing the replica's WAL position fixes that", { ...blog({ CHECK_LAG: 'on' }), seeds: 10 });
