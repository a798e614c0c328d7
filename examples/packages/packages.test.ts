import { node } from 'detcd';
import { simTest } from 'detcd/vitest';
import { expect } from 'vitest';

simTest('they get through, and give the same run twice', {
  machines: { server: node('./server.ts'), client: node('./client.ts') },
  seeds: 3,
  check({ file }) {
    for (const way of ['axios', 'undici', 'ws'])
      expect(file('client', '/app/logs/heard.log')).toContain(`"${way}"`);
  },
});
