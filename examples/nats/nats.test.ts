import { go, hasGo, nodeWorkload, scenario } from 'detcd';
import { setModel } from 'detcd/checkers';
import { simTest } from 'detcd/vitest';
import { describe } from 'vitest';

const configuration = (name: string, names: readonly string[], syncInterval: string) => `
  server_name: ${name}
  jetstream { store_dir: /data, max_mem: 64MB, max_file: 1GB, sync_interval: "${syncInterval}" }
  cluster { name: example, port: 6222, routes: [${names.map((each) => `"nats://${each}:6222"`).join()}] }`;

const powerFailure = (syncInterval: string) =>
  scenario({
    machines: {
      nats: go('github.com/nats-io/nats-server/v2@v2.12.15', {
        count: 3,
        args: ['--config', '/etc/nats.conf'],
        files: ({ name, names }) => ({ '/etc/nats.conf': configuration(name, names, syncInterval) }),
      }),
    },
    workload: nodeWorkload('./clients.ts'),
    clients: 1,
    model: setModel,
    durationMs: 140_000,
    *nemesis(nemesis) {
      // By then the default setting has synced once, so the stream itself is durable.
      yield* nemesis.sleep(130_000);
      for (const server of nemesis.members) nemesis.crash(server, 'drop');
      yield* nemesis.sleep(1000);
      for (const server of nemesis.members) nemesis.restart(server);
    },
  });

// The first test that runs also compiles the program.
const limits = { seeds: 3, timeoutMs: 900_000 };

describe.skipIf(!hasGo())('nats-server (needs Go)', () => {
  // By default JetStream acknowledges a message at once, and syncs its files every two minutes.
  simTest('a power failure loses acknowledged messages', {
    ...powerFailure('2m'),
    ...limits,
    finds: 'history/linearizability',
  });
  simTest('with sync_interval: always it does not', { ...powerFailure('always'), ...limits });
});
