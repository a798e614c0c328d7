/** Exports a run's fault schedule as a scenario file or a Vitest test. Loaded on first use. */
import { literal } from '../../sim/base/literal.ts';
import { type ScheduledFault, withoutRecovery } from '../../sim/faults/schedule.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { t } from '../model/text.ts';
import type { CatalogueEntry } from '../model/worker_protocol.ts';
import { builtInFaults } from '../../sim/services/etcd/faults/index.ts';

/** A file to save, or the reason why the run cannot be exported. */
export type SavedText =
  | { readonly kind: 'file'; readonly name: string; readonly text: string }
  | { readonly kind: 'none'; readonly why: string };

/**
 * Generates a scenario file for `detcd run ./FILE`, with this run's workload and the same faults at the same
 * times. Random values depend on the scenario's name, and the new scenario has a different name, so it does
 * not reproduce this run exactly.
 */
export function scenarioFile(info: RunInfo, entry: CatalogueEntry, branch: string): SavedText {
  const why = whyNotExportable(info, entry);
  if (why !== null) return { kind: 'none', why };
  const name = fileName(info, branch);
  const lines = [
    ...importLines(info),
    '',
    `// The faults of ${info.scenario}, seed ${info.seed}, as a scenario: ${runLine(info, `${name}.ts`)}`,
    `// Its seeds produce different delays from those of ${info.scenario}. Only the trace replays that exact run.`,
    `export default ${scenarioText(info, entry, name, reportedGoals(info))};`,
    '',
  ];
  return { kind: 'file', name: `${name}.ts`, text: lines.join('\n') };
}

/**
 * Generates a Vitest test that reproduces this run exactly. The test keeps the scenario's name, because the
 * random values depend on the name as well as the seed.
 */
export function testFile(info: RunInfo, entry: CatalogueEntry, branch: string): SavedText {
  const why = whyNotExportable(info, entry);
  if (why !== null) return { kind: 'none', why };
  const { bugs } = info.options;
  const options = {
    seeds: 1,
    from: Number(info.seed),
    goals: false,
    ...(bugs.length === 0 ? {} : { bugs }),
  };
  const lines = [
    ...importLines(info),
    `import { simTest } from 'detcd/vitest';`,
    '',
    `// The run with digest ${info.digest}, under build ${info.build}.`,
    `const recorded = ${scenarioText(info, entry, info.scenario, reachedGoals(info))};`,
    '',
    `simTest(${literal(`${info.scenario}, seed ${info.seed}: ${branch}`)}, ${literal(options)}, recorded);`,
    '',
  ];
  return { kind: 'file', name: `${fileName(info, branch)}.test.ts`, text: lines.join('\n') };
}

function importLines(info: RunInfo): string[] {
  const workload = isIdle(info) ? [] : [`import { mixedRegisters, registers } from 'detcd/etcd';`];
  return [`import { etcd, scenario } from 'detcd';`, ...workload];
}

function whyNotExportable(info: RunInfo, { etcdOptions }: CatalogueEntry): string | null {
  if (etcdOptions === null || (registerLoads[info.scenario] === undefined && !isIdle(info)))
    return t`the workload of ${info.scenario} cannot be exported to a scenario file; save the trace`;
  if (info.options.load !== undefined)
    return t`a shrunk workload cannot be exported to a scenario file; save the trace`;
  const unsupported = info.faultSchedule.find((done) => nemesisLine(done) === null);
  return unsupported === undefined
    ? null
    : t`the fault ${unsupported.kind} has no nemesis method, so it cannot be exported; save the trace`;
}

/** Whether the scenario has no workload. */
function isIdle({ scenario }: RunInfo): boolean {
  return scenario === 'empty-cluster';
}

function scenarioText(
  info: RunInfo,
  { settings, etcdOptions }: CatalogueEntry,
  name: string,
  goals: readonly string[],
): string {
  const { members, clients, durationMs, knobs } = info.options;
  const load = registerLoads[info.scenario] ?? {};
  const workload =
    Object.keys(load).length === 0 ? 'mixedRegisters' : literal(load).replace('{ ', '{ ...mixedRegisters, ');
  const fields = { name, description: info.description, clients, durationMs, ...settings };
  // Replace the options that draw random values with what this run drew. The generated nemesis injects the
  // faults that were triggered, and `knobs` holds the drawn knob values.
  const options = { ...etcdOptions, members, membersMin: undefined, triggeredFaults: undefined, knobs };
  return [
    'scenario({',
    ...Object.entries(fields).map(([field, value]) => `  ${field}: ${literal(value)},`),
    `  machines: { etcd: etcd(${literal(options)}) },`,
    isIdle(info) ? '  *workload() {},' : `  workload: registers(${workload}),`,
    '  *nemesis(nemesis) {',
    ...nemesisLines(info).map((line) => `    ${line}`),
    '  },',
    ...(goals.length === 0 ? [] : [`  sometimes: { ${goals.join(', ')} },`]),
    '})',
  ].join('\n');
}

/**
 * Returns source code for the goals that the nemesis marked as reached during the run. It omits goals that
 * the original scenario evaluates with a predicate at the end.
 */
function reportedGoals(info: RunInfo): string[] {
  return info.sometimes
    .filter(({ goal }) => isReported(info, goal))
    .map(({ goal }) => `${literal(goal)}: 'reported'`);
}

/**
 * Returns source code for all of the scenario's goals. Goals that this run reached through a predicate get a
 * predicate that is true at the end, so the exported test reaches the same goals as this run.
 */
function reachedGoals(info: RunInfo): string[] {
  return info.sometimes.map(
    ({ goal, reached }) =>
      `${literal(goal)}: ${reached && !isReported(info, goal) ? '({ isFinal }) => isFinal' : "'reported'"}`,
  );
}

function isReported({ faultSchedule }: RunInfo, goal: string): boolean {
  return faultSchedule.some((done) => done.kind === 'goal' && done.goal === goal);
}

function nemesisLines({ faultSchedule }: RunInfo): string[] {
  let nowNs = 0;
  return withoutRecovery(faultSchedule).flatMap((done) => {
    const sleepNs = done.atNs - nowNs;
    nowNs = done.atNs;
    const line = nemesisLine(done) ?? '';
    return sleepNs > 0 ? [`yield* nemesis.sleep(${sleepNs / 1_000_000});`, line] : [line];
  });
}

function fileName({ scenario, seed }: RunInfo, branch: string): string {
  const slug = branch.toLowerCase().replaceAll(/[^a-z0-9]+/g, '-');
  return `${scenario}-${seed}-${slug}`.replaceAll(/-+/g, '-').replaceAll(/^-|-$/g, '');
}

function runLine({ seed, options: { bugs } }: RunInfo, file: string): string {
  return `npx detcd run ./${file} --seed ${seed}${bugs.map((bug) => ` --bug ${bug}`).join('')}`;
}

/**
 * The scenarios whose workload is `registers` from detcd/etcd, with their overrides of `mixedRegisters`.
 * Only these can be exported. A test checks this table against the catalogue.
 */
export const registerLoads: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  'all-alone': { pauseMeanMs: 30 },
  'bit-rot': { pauseMeanMs: 30 },
  'calm-days': {},
  'client-partitions': {},
  'corrupt-links': {},
  'crash-storm': { pauseMeanMs: 30 },
  'disk-swarm': { pauseMeanMs: 30 },
  'everything-at-once': {},
  'fsync-errors': { pauseMeanMs: 30 },
  'full-disk': { pauseMeanMs: 30 },
  'hasty-changes': { pauseMeanMs: 150 },
  'leader-hunt': {},
  'leader-isolated': {},
  'long-way-back': { pauseMeanMs: 15 },
  'lossy-network': {},
  'lying-fsync': { pauseMeanMs: 30 },
  'lying-majority': { pauseMeanMs: 30 },
  'majority-crash': { pauseMeanMs: 25 },
  'membership-churn': {},
  'minority-partition': {},
  'odd-partitions': {},
  'one-entry-at-a-time': { pauseMeanMs: 120 },
  'one-kind-of-message': { get: 60, pauseMeanMs: 30 },
  'one-way-link': {},
  'overwritten-writes': {},
  'paused-leader': { get: 60 },
  'power-failure': { pauseMeanMs: 20 },
  'replaced-machines': {},
  'returning-machines': {},
  'rolling-restart': { pauseMeanMs: 30 },
  'rolling-upgrade': { anyCallsPer100: 0 },
  'slow-disk': { pauseMeanMs: 30 },
  'split-vote': { pauseMeanMs: 200 },
  'stalled-disk': { pauseMeanMs: 30 },
  'swapped-disks': { pauseMeanMs: 30 },
  swizzle: {},
  'uneven-links': {},
};

/** Formats a fault as a nemesis call. Returns null if no nemesis method injects it. */
export function nemesisLine(fault: ScheduledFault): string | null {
  const { atNs: _, trigger, ...action } = fault;
  if (trigger !== undefined) return null;
  const done = builtInFaults.find(action)?.line?.(action, literal) ?? null;
  return done === null ? null : `nemesis.${done};`;
}
