/**
 * Restarts Redis and Postgres one by one, with a stand-in that prints the servers' log lines, and prints the whole
 * seconds that each step took. Valkey's lines are those of a native 9.1.
 */
import { mock } from 'node:test';
import type { Nemesis } from '../../../../sim/faults/nemesis.ts';
import type { ProcessHost } from '../../../../sim/run/machines/process.ts';

const syncMs = 1000;

type Log = (line: string, pid: number) => void;
interface Options {
  readonly engine: { readonly name: string };
  command(host: ProcessHost): unknown;
  observe(host: ProcessHost): { onLog: Log };
}
const valkey = (role: string, text: string) => `7:${role} 01 Jan 2024 00:00:01.250 * ${text}`;
const lines: Record<string, Record<'primary' | 'replica' | 'synced', string[]>> = {
  valkey: {
    primary: [valkey('M', 'Ready to accept connections tcp')],
    replica: [
      valkey('S', 'Ready to accept connections tcp'),
      valkey('S', 'Connecting to PRIMARY 10.0.0.1:6379'),
    ],
    synced: [valkey('S', 'PRIMARY <-> REPLICA sync: Finished with success')],
  },
  postgres: {
    primary: ['LOG:  database system is ready to accept connections'],
    replica: ['LOG:  database system is ready to accept read-only connections'],
    synced: ['LOG:  started streaming WAL from primary at 0/3000000 on timeline 1'],
  },
};
/** A replica is in sync one second after it or the primary has started. */
class StandIn {
  readonly name = 'posix';
  private readonly options: Options;
  private readonly syncs = new Map<number, () => void>();
  constructor(options: Options) {
    this.options = options;
  }
  start(host: ProcessHost): object {
    const { options, syncs } = this;
    options.command(host);
    const { onLog } = options.observe(host);
    const print = (what: 'primary' | 'replica' | 'synced', ms: number) =>
      host.post(() => lines[options.engine.name]?.[what].forEach((line) => onLog(line, 7)), ms * 1e6);
    const { number } = host.machine;
    print(number === 1 ? 'primary' : 'replica', 1);
    if (number === 1) for (const sync of syncs.values()) sync();
    else syncs.set(number, () => print('synced', syncMs)).get(number)?.();
    return {};
  }
  dispose(): void {}
}

async function replace(path: string, replaced: object): Promise<void> {
  const url = new URL(`../../../../sim/${path}`, import.meta.url).href;
  const original = (await import(`${url}?original`)) as object;
  mock.module(url, { exports: { ...original, ...replaced } } as never);
}
await replace('runtimes/posix/engine.ts', { loadEngine: (name: string) => ({ name, hash: 'stand-in' }) });
await replace('runtimes/posix/runtime.ts', { PosixRuntime: StandIn });
await replace('services/postgres/setup.ts', { prepareImage: () => ({ obstacles: [] }) });

const { completeScenario } = await import('../../../../sim/load/complete_scenario.ts');
const { runScenario } = await import('../../../../sim/run/run.ts');
const { postgres } = await import('../../../../sim/services/postgres/service.ts');
const { redis } = await import('../../../../sim/services/redis/service.ts');

for (const store of [redis({ replicas: 2 }), postgres({ replicas: 2 })]) {
  const scenario = completeScenario(
    {
      machines: { store },
      durationMs: 8000,
      recoveryMs: 0,
      *nemesis(nemesis: Nemesis) {
        yield* nemesis.rollingRestart('crash');
        nemesis.note('done');
      },
    },
    'store.ts',
  );
  const { faultSchedule } = runScenario({ scenario, seed: '1' }).info;
  const times = faultSchedule.flatMap(({ kind, atNs }) => (kind === 'restart' ? [] : atNs / 1e6));
  const waits = times.slice(1).map((atMs, at) => Math.floor((atMs - (times[at] as number)) / syncMs));
  console.log(store.kind, waits.join());
}
