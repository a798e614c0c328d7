/**
 * The simulated half of cluster.ts: a process of its own that loads only the bundle, as a user's would. It
 * takes the duration and the number of seeds, and prints a `Simulated` as JSON.
 */
import { packageRoot } from '../../core/host/package_root.ts';
import type * as Scenarios from '../../scenarios/api.ts';
import type * as Library from '../../sim/api/library.ts';
import type { ScheduledFault } from '../../sim/faults/schedule.ts';

/** The cost and the work of one run. */
export interface RunFigures {
  readonly wallSeconds: number;
  readonly cpuSeconds: number;
  /** The operations that succeeded. */
  readonly operations: number;
  readonly pauses: number;
}

/** The load, the faults of the first seed, and each seed's figures. The first ones include Node's start. */
export interface Simulated {
  readonly members: number;
  readonly clients: number;
  readonly mix: Scenarios.RegistersOptions;
  readonly faultSchedule: readonly ScheduledFault[];
  readonly seeds: readonly RunFigures[];
}

const load = (name: string): Promise<unknown> => import(new URL(`dist/program/${name}.js`, packageRoot).href);
const { etcd, run } = (await load('library')) as typeof Library;
const { catalogue, mixedRegisters, registers } = (await load('etcd')) as typeof Scenarios;

process.env['DETCD_REPEAT'] = '0';
const [durationMs = 0, seedCount = 0] = process.argv.slice(2).map(Number);
const [members, clients] = [5, 5];
// The real cluster cannot follow the catalogue's random requests, knobs and triggered faults.
const mix = { ...mixedRegisters, get: 60, anyCallsPer100: 0 };
const scenario = {
  ...catalogue.find(({ name }) => name === 'paused-leader'),
  machines: { etcd: etcd({ members }) },
  workload: registers(mix),
  clients,
  durationMs,
};

const seeds: RunFigures[] = [];
let firstSchedule: readonly ScheduledFault[] | undefined;
let before = { wallSeconds: 0, cpuSeconds: 0 };
for (let seed = 1; seed <= seedCount; seed++) {
  const { summary, faultSchedule, violations } = run(scenario, { seed });
  if (violations.length > 0) throw new Error(`seed ${seed} failed: ${violations[0]?.message}`);
  const { user, system } = process.cpuUsage();
  const now = { wallSeconds: performance.now() / 1000, cpuSeconds: (user + system) / 1e6 };
  seeds.push({
    wallSeconds: now.wallSeconds - before.wallSeconds,
    cpuSeconds: now.cpuSeconds - before.cpuSeconds,
    operations: summary.operations.ok,
    pauses: faultSchedule.filter(({ kind }) => kind === 'pause').length,
  });
  before = now;
  firstSchedule ??= faultSchedule;
}
const result: Simulated = { members, clients, mix, faultSchedule: firstSchedule ?? [], seeds };
process.stdout.write(JSON.stringify(result));
