import { node, unique } from 'detcd';
import { simTest } from 'detcd/vitest';

const tickets = (env) => ({
  machines: { api: node('./app.cjs', { count: 2, env }) },
  *workload(client) {
    while (!client.over) {
      yield* client.fetch('http://api:80/tickets', { method: 'POST' });
      yield* client.sleep(300);
    }
  },
  check: ({ logs }) => unique(logs('issued'), 'ticket'),
});

simTest('a ticket is issued once', { ...tickets({ FIXED: '1' }), seeds: 12 });
simTest('a restart repeats a ticket', { ...tickets({}), seeds: 50 });
