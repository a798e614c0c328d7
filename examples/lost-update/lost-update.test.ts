import { node, postgres, scenario, unique } from 'detcd';
import { simTest } from 'detcd/vitest';

const tickets = (LOCK: string) =>
  scenario({
    machines: {
      db: postgres({ setup: './schema.sql' }),
      api: node('./tickets.ts', { count: 2, env: { DATABASE_URL: 'postgres://postgres@db/postgres', LOCK } }),
    },
    durationMs: 30_000,
    recoveryMs: 0,
    check: ({ logs }) => unique(logs('issued'), 'ticket'),
  });

simTest('two transactions issue the same ticket', {
  ...tickets(''),
  seeds: 10,
  finds: { id: 'scenario/check', subject: 'duplicate' },
});
simTest('with a row lock they do not', { ...tickets('for update'), seeds: 10 });
