import { programs } from 'detcd/programs';
import { simTest, unique } from 'detcd/vitest';

const paying = (env: Record<string, string>) =>
  programs({
    machines: { bank: { program: './bank.ts' }, shop: { program: './shop.ts', env } },
    check: ({ notes }) => [unique(notes('paid').map((note) => note.order)), notes('paid').length > 0],
  });

simTest('a retry pays twice', { ...paying({}), seeds: 10, finds: /came twice/ });
simTest('with an idempotency key it does not', { ...paying({ KEYS: 'on' }), seeds: 10 });
