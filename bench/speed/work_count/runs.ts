// The fixed runs whose work is recorded: at least one for each runtime. They are short, because counting
// makes a process several times slower.
// Their paths are relative to the working directory, which must be the repository's root.
import { resolve } from 'node:path';
import type * as Library from 'detcd';

export type Detcd = typeof Library;

interface FixedRun {
  scenario: (detcd: Detcd) => Parameters<Detcd['run']>[0];
  /** The seeds of single runs, or the number of seeds of a whole `simTest`. */
  seeds: number[] | number;
  durationMs: number;
  /** An optional tool. The run is skipped without it. */
  needs?: 'go' | 'postgres';
}

const probe = resolve('test/sim/runtimes/go/testdata/probe');
const subscription = resolve('bench/bugs/programs/classic/half-open/app.cjs');

/** A busy program with a slow timer. A long outage has to outlast that timer, within its budget of events. */
const sendHeartbeats: Parameters<Detcd['callback']>[0] = (machine) => {
  const beat = () => {
    machine.send((machine.number % 3) + 1, { type: 'heartbeat' });
    machine.after(20, beat);
  };
  beat();
  machine.after(60_000, () => {});
  return { onMessage() {} };
};

export const fixedRuns: Record<string, FixedRun> = {
  // Only loads the library.
  start: { scenario: () => 'calm-days', seeds: [], durationMs: 1000 },
  etcd: { scenario: () => 'leader-isolated', seeds: [1, 2, 3], durationMs: 6000 },
  'etcd-faults': { scenario: () => 'everything-at-once', seeds: [3], durationMs: 10_000 },
  callback: { scenario: () => 'zookeeper', seeds: [1], durationMs: 10_000 },
  node: {
    scenario: ({ etcd, node }) => ({
      machines: {
        etcd: etcd({ members: 3 }),
        worker: node(resolve('bench/speed/verdict/billing/worker.mjs'), {
          count: 2,
          env: { ETCD: 'etcd:2379' },
        }),
        journal: node(resolve('bench/bugs/programs/classic/two-appends/app.cjs'), { mayFail: true }),
      },
      recoveryMs: 1000,
    }),
    seeds: [1],
    durationMs: 5000,
  },
  go: {
    scenario: ({ go }) => ({
      machines: {
        echo: go(probe, { args: ['echo'], mayFail: true }),
        client: go(probe, { count: 4, args: ['dial', 'echo:7'], mayFail: true }),
        journal: go(probe, { args: ['journal'], mayFail: true }),
      },
    }),
    seeds: [1],
    durationMs: 20_000,
    needs: 'go',
  },
  posix: {
    scenario: ({ node, postgres }) => ({
      machines: {
        db: postgres({ setup: resolve('examples/write-skew/schema.sql') }),
        doctor: node(resolve('examples/write-skew/doctor.ts'), {
          count: 2,
          env: { DATABASE_URL: 'postgres://postgres@db/postgres', ISOLATION: 'serializable' },
        }),
      },
      recoveryMs: 1000,
      // The server's recovery counts too.
      *nemesis(nemesis) {
        yield* nemesis.sleep(4000);
        nemesis.crash('db', 'drop');
        yield* nemesis.sleep(500);
        nemesis.restart('db');
      },
    }),
    seeds: [3],
    durationMs: 10_000,
    needs: 'postgres',
  },
  // Only some seeds have the expensive faults of the default nemesis, such as a long outage.
  'callback-test': {
    scenario: ({ callback }) => ({
      machines: { peer: callback(sendHeartbeats, { count: 3 }) },
      recoveryMs: 1000,
    }),
    seeds: 12,
    durationMs: 5000,
  },
  'node-test': {
    scenario: ({ node }) => ({
      machines: {
        server: node(subscription, { args: ['server'] }),
        client: node(subscription, { args: ['client'], env: { FIXED: '1' } }),
      },
      recoveryMs: 1000,
    }),
    seeds: 12,
    durationMs: 5000,
  },
};
