import { node } from 'detcd';
import { simTest } from 'detcd/vitest';
import { expect } from 'vitest';

simTest('axios, undici and ws reach the server, deterministically', {
  machines: { server: node('./server.ts'), client: node('./client.ts') },
  seeds: 3,
  check({ file }) {
    for (const way of ['axios', 'undici', 'ws'])
      expect(file('client', '/app/logs/responses.log')).toContain(`"${way}"`);
  },
});
