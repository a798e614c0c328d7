/**
 * The runs that `simTest` keeps because they once failed. They are stored by test name in a JSON file that
 * users commit.
 *
 * A seed alone is a weak regression test: after an edit to the scenario it may draw other faults. So the
 * faults are stored with it, and are replayed if the seed no longer draws them. If they cannot be replayed
 * either, or the nemesis's options now rule them out, the test prints a warning. It also warns if the seed
 * draws another `input`, which cannot be replayed.
 */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import * as z from 'zod';
import { printError } from '../../core/host/printing.ts';
import { checkInput, UsageError } from '../base/input.ts';
import type { Lane } from '../base/lane.ts';
import { msg, type StructuredMessage } from '../base/message.ts';
import { dataText } from '../checkers/linearizability/model.ts';
import { referencesIn } from '../faults/fields.ts';
import { FaultRegistry } from '../faults/registry.ts';
import { isAnnotation, type ScheduledFault } from '../faults/schedule.ts';
import { familyOf, isFault } from '../run/verdict/fault_counts.ts';
import { injectsFaults, type RunRequest, runScenario } from '../run/run.ts';
import type { CompleteScenario } from '../run/scenario/scenario.ts';
import { redactText } from '../trace/redact.ts';
import { firstWordOf } from '../world/boundaries.ts';
import type { RunInfo } from '../trace/run_info.ts';
import { defaultLinks } from '../world/network.ts';

/** A run that failed. */
export interface Regression {
  readonly seed: string;
  /** The run's machines and clients, in the order in which its faults number them. */
  readonly machines: readonly string[];
  readonly faults: readonly ScheduledFault[];
  /** The text of the input that the seed drew, if the scenario has an `input`. */
  readonly input?: string;
}

/**
 * The failed runs by test name, which includes the names of the test's suites. A run that threw, or had
 * neither faults nor an input, is stored as only its seed.
 */
export type Corpus = Readonly<Record<string, readonly (string | Regression)[]>>;

const seedSchema = z.string().regex(/^\d+$/, 'a string of digits');
const regressionSchema = z.strictObject({
  seed: seedSchema,
  machines: z.array(z.string()),
  // The run validates the rest, because its services define the kinds of fault.
  faults: z.array(z.looseObject({ atNs: z.number(), kind: z.string() })),
  input: z.string().optional(),
});
const corpusSchema = z.record(
  z.string(),
  z.array(z.union([seedSchema, regressionSchema], 'a string of digits, or { seed, machines, faults }')),
);

/** `a/b.test.ts` keeps its seeds in `a/testdata/b.seeds.json`. */
export function corpusPath(testPath: string): string {
  const base = basename(testPath).replace(/(?:\.(?:test|spec))?\.[cm]?[jt]sx?$/, '');
  return join(dirname(testPath), 'testdata', `${base}.seeds.json`);
}

/** Returns an empty corpus if the file does not exist. Throws UsageError if it is invalid. */
export function readCorpus(path: string): Corpus {
  if (!existsSync(path)) return {};
  let value: unknown;
  try {
    value = JSON.parse(readFileSync(path, 'utf8'));
  } catch (error) {
    throw new UsageError(`${path}: expected JSON: ${String(error)}`);
  }
  return checkInput(corpusSchema, value, path) as Corpus;
}

/** Returns the entries of a test. Its name may be that of an inherited property, such as `constructor`. */
export function entriesOf(corpus: Corpus, test: string): Corpus[string] {
  return (Object.hasOwn(corpus, test) ? corpus[test] : undefined) ?? [];
}

/** Returns the seed of an entry in a corpus. */
export function seedOf(entry: string | Regression): string {
  return typeof entry === 'string' ? entry : entry.seed;
}

/** Stores a failed run of a test, unless its seed is stored already. `info` is undefined if the run threw. */
export function saveRegression(path: string, test: string, seed: string, info: RunInfo | undefined): void {
  const corpus = readCorpus(path);
  const known = entriesOf(corpus, test);
  if (known.some((entry) => seedOf(entry) === seed)) return;
  const faults = info === undefined ? [] : faultsOf(info);
  const entry =
    info === undefined || (faults.length === 0 && info.input === undefined)
      ? seed
      : { seed, machines: machinesOf(info), faults, ...(info.input !== undefined && { input: info.input }) };
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, `${formatJson({ ...corpus, [test]: [...known, entry] }, '')}\n`);
}

/** Indents JSON, but keeps each fault on one line, so that the file stays readable in a review. */
function formatJson(value: unknown, indent: string): string {
  const isOneLine = typeof value === 'object' && value !== null && 'atNs' in value && 'kind' in value;
  if (typeof value !== 'object' || value === null || isOneLine) return JSON.stringify(value);
  if (Array.isArray(value) && value.length === 0) return '[]';
  const inner = `${indent}  `;
  const isList = Array.isArray(value);
  const lines = Object.entries(value).map(
    ([key, each]) => `${inner}${isList ? '' : `${JSON.stringify(key)}: `}${formatJson(each, inner)}`,
  );
  return `${isList ? '[' : '{'}\n${lines.join(',\n')}\n${indent}${isList ? ']' : '}'}`;
}

function faultsOf({ faultSchedule }: RunInfo): ScheduledFault[] {
  return faultSchedule.filter((fault) => !isAnnotation(fault)).map(withoutQuotedCredentials);
}

/** The file gets committed, and a trigger may quote a log line. A replay needs only its first word. */
function withoutQuotedCredentials(fault: ScheduledFault): ScheduledFault {
  const { trigger } = fault;
  if (trigger?.text === undefined || redactText(trigger.text) === trigger.text) return fault;
  return { ...fault, trigger: { ...trigger, text: firstWordOf(trigger.text) } };
}

function machinesOf({ lanes }: RunInfo): string[] {
  return lanes.slice(1).map(({ name }) => name);
}

/** Returns the stored faults that a run did not inject. */
function missingFrom(info: RunInfo, { faults }: Regression): ScheduledFault[] {
  const injected = new Set(faultsOf(info).map((fault) => dataText(JSON.parse(JSON.stringify(fault)))));
  return faults.filter((fault) => !injected.has(dataText(fault)));
}

/**
 * Whether the scenario's nemesis is configured never to inject this fault. What a script can do is unknown.
 */
function isRuledOut(fault: ScheduledFault, scenario: CompleteScenario, lanes: readonly Lane[]): boolean {
  const { nemesis = {} } = scenario;
  const registry = new FaultRegistry(Object.values(scenario.machines));
  const type = registry.find(fault);
  if (type === undefined || !isFault(fault, registry, { ...defaultLinks, ...scenario.links })) return false;
  // `versions` upgrades its machines whatever the nemesis does.
  if (fault.kind === 'upgrade') return false;
  if (typeof nemesis === 'function') return !injectsFaults(scenario);
  const { faults, machines, exempt = [] } = nemesis;
  if (faults?.some((family) => family === familyOf(fault)) === false) return true;
  const isTarget = ({ name, group = name, kind }: Lane): boolean => {
    const isIn = (names: readonly string[]): boolean => names.includes(name) || names.includes(group);
    return !isIn(exempt) && (machines === undefined ? kind !== 'client' : isIn(machines));
  };
  // This kind changes the links of all machines.
  if (fault.kind === 'links') return lanes.slice(1).some((lane) => lane.kind !== 'client' && !isTarget(lane));
  // One target is enough, because a partition also names the machines on the other side.
  const named = referencesIn(type.fields, fault).flatMap(({ target, number }) =>
    target === 'client' ? [] : (lanes[number] ?? []),
  );
  return named.length > 0 && !named.some(isTarget);
}

/** The plan for running a stored regression against the current scenario. */
export interface RegressionPlan {
  readonly request: RunRequest;
  /** The reason why the stored faults no longer apply. Null if they do. */
  readonly stale: StructuredMessage | null;
  /** The text of the input that the seed draws now, if that is not the stored one. */
  readonly otherInput?: string;
}

/**
 * Decides how to rerun a stored failure. It first tries `request`, in which the nemesis draws faults from the
 * seed. If that run fails or injects all the stored faults, the plan is `request`. Otherwise the plan is a
 * replay of the stored faults. If they no longer apply, the plan falls back to `request` and sets `stale`.
 */
export function planRegression(request: RunRequest, stored: Regression): RegressionPlan {
  const drawn = tryRun(request);
  // The test will run `request` again, and report the error or the violation.
  if (drawn instanceof Error || !drawn.verdict.passed) return { request, stale: null };
  const plan = planFaults(request, stored, drawn);
  const { input = 'no input' } = drawn;
  return stored.input === undefined || stored.input === input ? plan : { ...plan, otherInput: input };
}

/** `drawn` is the passing run of `request`. */
function planFaults(request: RunRequest, stored: Regression, drawn: RunInfo): RegressionPlan {
  const machines = machinesOf(drawn);
  if (stored.faults.length > 0 && stored.machines.some((name, at) => machines[at] !== name)) {
    const fields = { stored: stored.machines, machines };
    const stale = msg(
      'regression/other-machines',
      'they were for {stored}, and the run has {machines}',
      fields,
    );
    return { request, stale };
  }
  const undrawn = missingFrom(drawn, stored);
  if (undrawn.length === 0) return { request, stale: null };
  const replay = { ...request, faultSchedule: stored.faults };
  const replayed = tryRun(replay);
  if (replayed instanceof UsageError)
    return {
      request,
      stale: msg('regression/invalid-fault', 'one is invalid: {reason}', { reason: replayed.message }),
    };
  // Only now, because the replay has validated the faults.
  const ruledOut = undrawn.find((fault) => isRuledOut(fault, request.scenario, drawn.lanes));
  if (ruledOut !== undefined) {
    const fields = { kind: ruledOut.kind, atNs: ruledOut.atNs };
    return {
      request,
      stale: msg('regression/ruled-out', '`nemesis` now rules out the {kind} at {atNs}', fields),
    };
  }
  if (replayed instanceof Error || !replayed.verdict.passed) return { request: replay, stale: null };
  const missing = missingFrom(replayed, stored);
  const [first] = missing;
  if (first === undefined) return { request: replay, stale: null };
  const stale = msg(
    'regression/faults-skipped',
    '{skipped} of {total} could not be injected, starting with the {kind} at {atNs}',
    { skipped: missing.length, total: stored.faults.length, kind: first.kind, atNs: first.atNs },
  );
  return { request, stale };
}

function tryRun(request: RunRequest): RunInfo | Error {
  try {
    return runScenario(request).info;
  } catch (error) {
    return error instanceof Error ? error : new Error(String(error));
  }
}

/**
 * Returns the request for a seed of a test, and warns if its stored faults or input no longer apply.
 */
export function withStoredFaults(
  request: RunRequest,
  path: string,
  test: string,
  corpus: Corpus,
): RunRequest {
  const stored = entriesOf(corpus, test).find((entry) => seedOf(entry) === request.seed);
  if (stored === undefined || typeof stored === 'string') return request;
  const plan = planRegression(request, stored);
  const warn = (problem: string): void =>
    printError(
      `simTest('${test}'): ${problem}. The seed no longer guards against its bug. Update or remove it in ${path}.\n`,
    );
  if (plan.stale !== null)
    warn(`the stored faults of seed ${stored.seed} no longer apply: ${plan.stale.message}`);
  if (plan.otherInput !== undefined)
    warn(`seed ${stored.seed} failed with the input ${stored.input}, but now draws ${plan.otherInput}`);
  return plan.request;
}
