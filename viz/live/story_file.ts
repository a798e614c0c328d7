/** What was done to a run as a file of its own: a scenario for the command line, or a test. Fetched when somebody saves one. */
import { type ScheduledFault } from '../../sim/faults/schedule.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { t } from '../model/text.ts';
import type { CatalogueEntry } from '../model/worker_protocol.ts';
import { builtInFaults } from '../../sim/services/etcd/faults/index.ts';

/** A file to save, or why there can be none. */
export type SavedText =
  | { readonly kind: 'file'; readonly name: string; readonly text: string }
  | { readonly kind: 'none'; readonly why: string };

/**
 * What was done as a scenario of its own, for `detcd run ./FILE`: the same load, the same faults at the same times. The worlds of two
 * scenarios draw differently, so that its seeds are other histories; the trace is what replays this one.
 */
export function scenarioFile(info: RunInfo, entry: CatalogueEntry, branch: string): SavedText {
  const why = whyNoStory(info, entry);
  if (why !== null) return { kind: 'none', why };
  const name = fileName(info, branch);
  const lines = [
    ...importLines(info),
    '',
    `// What was done to ${info.scenario}, seed ${info.seed}, as a scenario of its own: ${runLine(info, `${name}.ts`)}`,
    `// Its seeds draw other delays than those of ${info.scenario}: only the trace replays that very run.`,
    `export default ${scenarioText(info, entry, name, saidGoals(info))};`,
    '',
  ];
  return { kind: 'file', name: `${name}.ts`, text: lines.join('\n') };
}

/** The very run as a test of vitest's: under its scenario's own name the world draws what it drew. */
export function testFile(info: RunInfo, entry: CatalogueEntry, branch: string): SavedText {
  const why = whyNoStory(info, entry);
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
  const workload = isIdle(info) ? [] : [`import { mixedRegisters, registers } from 'detcd/scenario';`];
  return [`import { etcd, scenario } from 'detcd';`, ...workload];
}

function whyNoStory(info: RunInfo, { etcdOptions }: CatalogueEntry): string | null {
  if (etcdOptions === null || (registerLoads[info.scenario] === undefined && !isIdle(info)))
    return t`the clients of ${info.scenario} do what a file of its own can't say; save the trace`;
  if (info.options.load !== undefined)
    return t`only a part of its clients' load is left, which a file of its own can't say; save the trace`;
  const unsaid = info.faultSchedule.find((done) => storyLine(done) === null);
  return unsaid === undefined
    ? null
    : t`it has ${unsaid.kind}, which a scenario's story has no word for; save the trace`;
}

/** Its clients do nothing by themselves. */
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
  const fields = { name, description: info.sentence, clients, durationMs, ...settings };
  // The nemesis lists the faults that were triggered, and `knobs` has the values that were drawn.
  const options = { ...etcdOptions, members, membersMin: undefined, triggeredFaults: undefined, knobs };
  return [
    'scenario({',
    ...Object.entries(fields).map(([field, value]) => `  ${field}: ${literal(value)},`),
    `  machines: { etcd: etcd(${literal(options)}) },`,
    isIdle(info) ? '  *workload() {},' : `  workload: registers(${workload}),`,
    '  *nemesis(nemesis) {',
    ...nemesisLines(info).map((line) => `    ${line}`),
    '  },',
    `  sometimes: [${goals.join(', ')}],`,
    '})',
  ].join('\n');
}

/** Goals that the story itself says: those that are judged at the end are the scenario's own. */
function saidGoals(info: RunInfo): string[] {
  return info.sometimes.filter(({ goal }) => isSaid(info, goal)).map(({ goal }) => literal({ goal }));
}

/** All goals, each reached as it was in this run. */
function reachedGoals(info: RunInfo): string[] {
  return info.sometimes.map(({ goal, reached }) =>
    reached && !isSaid(info, goal) ? `{ goal: ${literal(goal)}, when: () => true }` : literal({ goal }),
  );
}

function isSaid({ faultSchedule }: RunInfo, goal: string): boolean {
  return faultSchedule.some((done) => done.kind === 'goal' && done.goal === goal);
}

function nemesisLines({ faultSchedule }: RunInfo): string[] {
  let nowNs = 0;
  return faultSchedule.flatMap((done) => {
    const sleepNs = done.atNs - nowNs;
    nowNs = done.atNs;
    const line = storyLine(done) ?? '';
    return sleepNs > 0 ? [`yield* nemesis.sleep(${sleepNs / 1_000_000});`, line] : [line];
  });
}

function fileName({ scenario, seed }: RunInfo, branch: string): string {
  const words = branch.toLowerCase().replaceAll(/[^a-z0-9]+/g, '-');
  return `${scenario}-${seed}-${words}`.replaceAll(/-+/g, '-').replaceAll(/^-|-$/g, '');
}

function runLine({ seed, options: { bugs } }: RunInfo, file: string): string {
  return `npx detcd run ./${file} --seed ${seed}${bugs.map((bug) => ` --bug ${bug}`).join('')}`;
}

/**
 * Scenarios whose clients do what `registers` of detcd/scenario does, and how they differ from `mixedRegisters`: what a file of their own
 * can say. A test holds this table equal to the catalogue.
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

/** An intervention in the words that a scenario's nemesis is written in; null for what they have no word for. */
export function storyLine(intervention: ScheduledFault): string | null {
  const { atNs: _, ...action } = intervention;
  const done = builtInFaults.find(action)?.line?.(action, literal) ?? null;
  return done === null ? null : `nemesis.${done};`;
}

/** Plain data as TypeScript, in single quotes; what is undefined is left out. */
export function literal(value: unknown): string {
  if (typeof value === 'string') return quoted(value);
  if (Array.isArray(value)) return `[${value.map(literal).join(', ')}]`;
  if (typeof value !== 'object' || value === null) return String(value);
  const fields = Object.entries(value).filter(([, field]) => field !== undefined);
  if (fields.length === 0) return '{}';
  const named = fields.map(
    ([name, field]) => `${/^[A-Za-z_]\w*$/.test(name) ? name : quoted(name)}: ${literal(field)}`,
  );
  return `{ ${named.join(', ')} }`;
}

function quoted(text: string): string {
  const escaped = JSON.stringify(text).slice(1, -1).replaceAll('\\"', '"').replaceAll("'", "\\'");
  return `'${escaped.replaceAll('\u2028', '\\u2028').replaceAll('\u2029', '\\u2029')}'`;
}
