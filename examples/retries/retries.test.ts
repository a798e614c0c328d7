import { node, scenario, unique } from 'detcd';
import { simTest } from 'detcd/vitest';

const paying = (env: Record<string, string>) =>
  scenario({
    machines: { bank: node('./bank.ts'), shop: node('./shop.ts', { env }) },
    check: ({ logs }) => [unique(logs('paid'), 'order'), logs('paid').length > 0],
  });

simTest('a retry pays twice', {
  ...paying({}),
  seeds: 10,
  finds: { id: 'scenario/check', subject: 'duplicate' },
});
simTest('with an idempotency key it does not', { ...paying({ KEYS: 'on' }), seeds: 10 });
