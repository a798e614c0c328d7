import { etcd, go, hasGo, scenario } from 'detcd';
import { simTest } from 'detcd/vitest';
import { describe } from 'vitest';

const files = {
  '/etc/confd/conf.d/app.toml': '[template]\nsrc = "app.tmpl"\ndest = "/etc/app.conf"\nkeys = ["/app"]\n',
  '/etc/confd/templates/app.tmpl': 'port {{getv "/app/port" "80"}}',
};

const rendering = (...flags: string[]) =>
  scenario({
    machines: {
      etcd: etcd({ members: 3 }),
      web: go('github.com/abtreece/confd/cmd/confd@v0.20.0', {
        args: ['-backend', 'etcd', '-node', 'http://etcd:2379', ...flags],
        files,
      }),
    },
    clients: 1,
    durationMs: 15_000,
    *workload(client) {
      for (let port = 81; port <= 85; port++) {
        yield* client.sleep(1000);
        yield* client.put('/app/port', String(port));
      }
    },
    eventually: {
      current: {
        withinMs: 60_000,
        holds: ({ file, services }) =>
          file('web', '/etc/app.conf') === `port ${services.etcd.keys()['/app/port'] ?? 80}`,
      },
    },
  });

// The first test that runs also compiles the program.
const limits = { seeds: 3, timeoutMs: 900_000 };

describe.skipIf(!hasGo())('confd (needs Go)', () => {
  // After a change confd reads all keys, with a timeout of 3 s. If that fails, it waits for the next change.
  simTest('with -watch, a failed read leaves a stale file', {
    ...rendering('-watch'),
    ...limits,
    *nemesis(nemesis) {
      yield* nemesis.sleep(3500);
      nemesis.link('web', ['etcd'], { delayMinMs: 4000 });
      yield* nemesis.sleep(11_000);
    },
    finds: 'eventually/current',
  });
  simTest('with -interval, the file is current after any faults', {
    ...rendering('-interval', '5'),
    ...limits,
    seeds: 10,
  });
});
