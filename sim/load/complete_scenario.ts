/**
 * Prepares a user's scenario for the runner: validates it, fills in defaults, and guards against silent
 * misuse.
 */
import { basename } from 'node:path';
import { inspect } from 'node:util';
import { describeValue, findProblem, UsageError } from '../base/input.ts';
import { checkFailoverField } from '../run/phases/failover_groups.ts';
import { lastProperty } from '../run/properties/property_line.ts';
import { layoutOf } from '../run/scenario/layout.ts';
import { lastAssertions } from '../run/activity/last_assertion.ts';
import { returnedFalse } from '../run/machines/thrown.ts';
import type { WorkloadPhase } from '../run/workload/clients.ts';
import { parseCallSite } from '../run/world/location.ts';
import { type Definition, defaultExportOf } from './definitions.ts';
import { findLastAssertion, findReturn, frameOf } from './workload_ending.ts';
import { discardPromise, ScenarioCodeError } from '../run/machines/process.ts';
import type { CompleteScenario, HistoryModel, RunState, Scenario } from '../run/scenario/scenario.ts';
import { useProjectPaths } from '../host/project_paths.ts';
import { type CallKind, watched } from '../world/open_call.ts';
import { nemesisRules } from '../faults/parameters.ts';
import { type CallRules, PlainYieldError, type Script, runUserScript } from '../world/script.ts';
import { findDroppedCondition } from './dropped_conditions.ts';
import { checkHelperCalls, findPlainYield } from './helper_calls.ts';
import { scenarioSchema, withDefaults } from './scenario_schema.ts';
import { findField, withUserLine } from './user_code.ts';
import { watchForLoops } from '../watchdog/watchdog.ts';
import { isBuiltIn } from '../run/scenario/origin.ts';

/**
 * Returns the scenario that the user wrote in `file`, ready to run. Throws UsageError that names the invalid
 * field. During a run, errors in its scripts, model and goals are reported with the user's line.
 */
export function completeScenario(given: unknown, file: string): CompleteScenario {
  useProjectPaths();
  watchForLoops(file);
  if (isBuiltIn(given)) return given;
  const problem = findProblem(scenarioSchema, given);
  if (problem !== null)
    throw new UsageError(`${findField(file, problem.path)}: ${problem.message}`, problem.path);
  const valid = given as Scenario;
  if (Object.keys(valid).length === 0)
    throw new UsageError(`${file}: the scenario is empty: give it \`machines\` or a \`workload\`.`);

  const words = basename(file)
    .replace(/\..*/, '')
    .toLowerCase()
    .match(/[a-z0-9]+/g);
  const scenario = withDefaults(valid, words?.join('-') ?? 'scenario');
  if (Object.keys(scenario.machines).length === 0)
    throw new UsageError(
      `${findField(file, ['machines'])}: \`machines\` is empty: give it at least one service.`,
      ['machines'],
    );
  checkFailoverField(scenario, () => findField(file, ['failover']));
  const { workload, setup, finalReads, nemesis, model, sometimes } = scenario;
  if (typeof workload === 'object' && (setup ?? finalReads) !== undefined) {
    const field = setup === undefined ? 'finalReads' : 'setup';
    const advice =
      workload.runtime === 'http'
        ? `httpWorkload() has its own \`${field}\`. Remove this one, or write the workload as a script.`
        : workload.runtime === 'tests'
          ? `tests() has no \`${field}\`. Use a hook of the tests, the \`setup\` of a database, or \`check\`.`
          : `the workload is a module, so export \`${field}\` from that module as an async function.`;
    throw new UsageError(`${findField(file, [field])}: ${advice}`, [field]);
  }
  rejectDroppedConditions(file, scenario);
  if (typeof workload === 'object' && workload.runtime === 'node') {
    const program: unknown = Reflect.get(workload.options ?? {}, 'program');
    if (typeof program === 'string') noteLastAssertion(workload, defaultExportOf(program));
  }
  const { clientRules } = layoutOf(scenario).primary.service;
  return {
    ...guardMethods(file, scenario, ['operationKind', 'metrics']),
    ...watchProperties(scenario),
    ...(typeof workload === 'function' && {
      workload: guardScript(file, workload, () => clientRules, 'workload'),
    }),
    ...(setup && { setup: guardScript(file, setup, () => clientRules, 'setup') }),
    ...(finalReads && { finalReads: guardScript(file, finalReads, () => clientRules, 'finalReads') }),
    ...(typeof nemesis === 'function' &&
      nemesis.length > 0 && { nemesis: guardScript(file, nemesis, nemesisRules) }),
    ...(model && { model: guardModel(file, model) }),
    ...(sometimes && { sometimes: guardMethods(file, sometimes, Object.keys(sometimes)) }),
  };
}

/** `eventually` and `sometimes` must return true, so only these properties can pass by returning nothing. */
function rejectDroppedConditions(file: string, { check, always = {} }: Scenario): void {
  const invariants = Object.entries(always).map(([name, holds]) => ({ path: ['always', name], holds }));
  for (const { path, holds } of [{ path: ['check'], holds: check }, ...invariants]) {
    const problem = holds && findDroppedCondition(file, holds);
    if (problem !== undefined)
      throw new UsageError(`${findField(file, path)}: \`${path.join('.')}\` ${problem}`, path);
  }
}

function noteLastAssertion(workload: object, source: Definition | undefined): void {
  const assertion = source && findLastAssertion(source);
  const line = assertion && parseCallSite(frameOf(assertion));
  if (line !== undefined) lastAssertions.set(workload, line);
}

/** `phase` is that of a client's script, whose result `false` is a failed assertion. */
function guardScript<Subject>(
  file: string,
  start: (subject: Subject) => Script,
  rulesOf: (subject: object) => CallRules | undefined,
  phase?: WorkloadPhase,
): (subject: Subject) => Script {
  const source = checkHelperCalls(file, start);
  const guarded = function* (subject: Subject): Script {
    let result: unknown;
    try {
      const explain = (error: Error): unknown => withUserLine(file, error);
      result = yield* runUserScript(subject as Subject & object, start, rulesOf(subject as object), explain);
    } catch (error) {
      // The script was suspended when the error was created, so its stack lacks the line.
      if (error instanceof PlainYieldError) throw new UsageError(`${findPlainYield(file)}: ${error.message}`);
      throw withUserLine(file, error);
    }
    if (result !== false || phase === undefined) return;
    const cause = returnedFalse(phase);
    // The script has ended, so no stack trace has its line.
    cause.stack = `${String(cause)}\n${source ? frameOf(findReturn(source)) : ''}`;
    throw Object.assign(new ScenarioCodeError(`${file}: ${cause.message}`), { stack: cause.stack, cause });
  };
  // The source of any other function is that of the first generator in it, which need not be the workload.
  const isGenerator = Reflect.get(start, Symbol.toStringTag) === 'GeneratorFunction';
  if (phase === 'workload' && isGenerator) noteLastAssertion(guarded, source);
  return guarded;
}

/** Returns a copy in which these methods, where present, throw with the user's line. */
function guardMethods<Holder extends object>(file: string, holder: Holder, names: readonly string[]): Holder {
  const copy = { ...holder };
  for (const name of names) {
    const method: unknown = Reflect.get(holder, name);
    if (typeof method !== 'function') continue;
    Reflect.set(copy, name, (...args: unknown[]): unknown => {
      try {
        return watched('property', () => method.apply(holder, args));
      } catch (error) {
        throw withUserLine(file, error);
      }
    });
  }
  return copy;
}

/** The search takes any value for a state, so a `step` that returns no state would accept every history. */
function guardModel(file: string, given: HistoryModel): HistoryModel {
  // By name, because a copy of a class's instance lacks its methods.
  const methods = ['step', 'describe', 'describeState', 'part', 'writes', 'skips', 'key', 'equal', 'fast'];
  const model = guardMethods(file, given, methods);
  return {
    ...model,
    step(...args) {
      const state: unknown = model.step(...args);
      const isMissing = state === undefined && model.initial !== undefined;
      if (!isMissing && !isVerdict(state, model.initial, args) && !discardPromise(state)) return state;
      const path = ['model', 'step'];
      throw new UsageError(
        `${findField(file, path)}: expected \`model.step\` to return the next state, or \`impossible\`, found ${describeValue(state)}.`,
        path,
      );
    },
  };
}

/**
 * Whether a step has returned another checker's form of `impossible`: false, `[false, state]` or the word.
 * Each is a valid state if the initial state has that form, or if an operation has stored it.
 */
function isVerdict(state: unknown, initial: unknown, args: readonly unknown[]): boolean {
  const isPair = Array.isArray(state) && state.length === 2 && !Array.isArray(initial);
  const verdict: unknown = isPair ? state[0] : state;
  const mayBe = verdict === 'impossible' || (verdict === false && typeof initial !== 'boolean');
  return mayBe && !new RegExp(`\\b${verdict}\\b`).test(inspect(args, { depth: null }));
}

/**
 * Returns the scenario's `always`, `eventually` and `check`, wrapped so that the watchdog times their calls.
 */
function watchProperties({
  always,
  eventually,
  check,
}: Scenario): Pick<Scenario, 'always' | 'eventually' | 'check'> {
  return {
    ...(always && { always: mapValues(always, (holds) => watch('property', holds)) }),
    ...(eventually && {
      eventually: mapValues(eventually, (each) =>
        typeof each === 'function'
          ? watch('property', each)
          : { ...each, holds: watch('property', each.holds) },
      ),
    }),
    ...(check && { check: watch('check', check) }),
  };
}

function watch<Result>(kind: CallKind, call: (state: RunState) => Result): (state: RunState) => Result {
  return (state) => {
    lastProperty.called = call;
    return watched(kind, () => call(state));
  };
}

function mapValues<Value>(
  byName: Readonly<Record<string, Value>>,
  map: (value: Value) => Value,
): Record<string, Value> {
  return Object.fromEntries(Object.entries(byName).map(([name, value]) => [name, map(value)]));
}
