/**
 * The checks of a run that take further runs: determinism, leaks, and the hint at module state.
 *
 * A run must be a function of its seed. So every entry point repeats the first pass of each scenario, and a
 * search also each failure that it reports. A run that does not recur says nothing about the program. It
 * shows that state leaks from one run to the next.
 */
import { msg, verbatim } from '../base/message.ts';
import { noSpin } from '../run/machines/spin.ts';
import type { LoadedScenario } from '../load/loader.ts';
import { isBuiltIn, originOf, withOrigin } from '../run/scenario/origin.ts';
import type { CompleteScenario } from '../run/scenario/scenario.ts';
import { type RunRequest, runScenario } from '../run/run.ts';
import { withoutCombinations } from '../run/scenario/deployment.ts';
import { programOf } from '../runtimes/callback/callback.ts';
import { retireWorker } from '../runtimes/node/session.ts';
import { withLeakWarnings } from '../search/leaks.ts';
import type { Replays } from '../search/replays.ts';
import type { RunFile } from '../trace/codec.ts';
import { differentCode, FingerprintUnion, sameCodeId } from '../trace/fingerprint.ts';
import { hintDetail, createViolation, type Violation, violationKey } from '../trace/violation.ts';
import { redactedDifference } from '../report/redaction.ts';
import { ranOutOfMemory } from '../trace/run_info.ts';

const deterministic = { id: 'run/deterministic', guarantee: 'Two runs of one seed are identical.' };

/** Returns the violation that replaces the verdict of a seed whose runs differ in these lines. */
export function notReproducible(seed: string, difference: readonly string[] = []): Violation {
  const cause = msg(
    'run/state-outside-program',
    'The usual cause is state outside the program, such as a variable of the test file or a global. Runs and machines share it, and no crash clears it. Declare it inside the program or the script that uses it.',
  );
  const message = msg('run/diverged', 'Nondeterminism detected: two runs of seed {seed} diverge.', { seed });
  return createViolation(deterministic, message, 0, { details: [cause, ...difference.map(verbatim)] });
}

/** Whether a violation is one that `compareRuns` returns. */
export const hasDiverged = ({ id }: Violation): boolean => id === deterministic.id || id === sameCodeId;

/** Whether a scenario has functions of the user's, which could keep state from one run to the next. */
export const mayDiverge = (scenario: CompleteScenario): boolean =>
  (scenario as Partial<LoadedScenario>).origin?.isGoTest !== true && !isBuiltIn(scenario);

/** The options of `examineRun`. */
export interface Examination {
  /** Whether to repeat the run if it has passed. */
  readonly isRepeated: boolean;
  /** Returns false once the search for leaks must give up (default: never). */
  readonly hasTime?: () => boolean;
}

/**
 * Completes a finished run, for every entry point. `divergence` is set if its repetition differs, and is then
 * also the violation of `file`.
 */
export function examineRun(
  request: RunRequest,
  file: RunFile,
  { isRepeated, hasTime }: Examination,
): { readonly file: RunFile; readonly divergence?: Violation } {
  const { verdict } = file.info;
  if (!verdict.passed) return { file: explainModuleState(request, file) };
  const divergence = isRepeated ? findDivergence(request, file) : undefined;
  if (divergence === undefined) return { file: withLeakWarnings(request, file, hasTime) };
  const isFailure = divergence.id === deterministic.id;
  const check = isFailure
    ? ({ status: 'violated' } as const)
    : ({ status: 'unknown', detail: divergence } as const);
  const replaced = {
    ...verdict,
    passed: false,
    violations: isFailure ? [divergence] : [],
    checks: [...verdict.checks, { ...deterministic, ...check }],
  };
  return { file: { ...file, info: { ...file.info, verdict: replaced } }, divergence };
}

/**
 * Repeats a run, and returns how it differs from `file`, if it does. With `replays`, the same repetition also
 * records the run for its explanation.
 */
export function findDivergence(request: RunRequest, file: RunFile, replays?: Replays): Violation | undefined {
  if (ranOutOfMemory(file.info)) return undefined;
  // Node programs share a worker thread, so a failure is repeated in a new one.
  if (!file.info.verdict.passed) retireWorker();
  const divergence = compareRuns(request, file, replays?.repeatOriginal() ?? runScenario(request));
  // Only a plain run can show that the scenario is to blame, and not the recorder.
  return divergence && replays ? findDivergence(request, file) : divergence;
}

/** Returns how two runs of a request differ, if they do. Its id is `sameCodeId` if the code has changed. */
export function compareRuns(request: RunRequest, first: RunFile, second: RunFile): Violation | undefined {
  // The first run's trace takes some of the second's memory.
  if (ranOutOfMemory(second.info)) return undefined;
  const isSameTrace = second.info.digest === first.info.digest;
  if (isSameTrace && outcomeOf(second) === outcomeOf(first)) return undefined;
  const { conflicts } = new FingerprintUnion([first.info.fingerprint, second.info.fingerprint]);
  if (conflicts.length > 0)
    return createViolation(
      { id: sameCodeId },
      verbatim(`${differentCode(conflicts).message}. Run it again.`),
      0,
    );
  return notReproducible(
    request.seed,
    isSameTrace
      ? ['the events are the same, but the verdicts differ']
      : redactedDifference(request.scenario, first, second),
  );
}

function outcomeOf({ info: { verdict } }: RunFile): string {
  return JSON.stringify([verdict.passed, verdict.violations.map(violationKey)]);
}

/**
 * Adds a hint to a failure if the run depends on a callback program's module variables. Each machine has its
 * own copy of them, but the author may expect the machines to share them. To find out, this repeats the run
 * with shared variables and compares the traces.
 */
function explainModuleState(request: RunRequest, file: RunFile): RunFile {
  const { info } = file;
  const [first, ...others] = info.verdict.violations;
  const { reload, reloadMachines } = originOf(request.scenario) ?? {};
  // The watchdog would not recognize the loop in another scenario, and would wait out its whole limit.
  if (first === undefined || first.id === noSpin.id || reloadMachines === undefined) return file;
  if (!withoutCombinations(request.scenario.machines).some(programOf)) return file;
  let machines: CompleteScenario['machines'] | undefined;
  const shared = withOrigin(reload?.() ?? request.scenario, {
    source: { file: '' },
    reloadMachines: () => (machines ??= reloadMachines()),
  });
  if (digestOf({ ...request, scenario: shared }) === info.digest) return file;
  const hint = msg(
    'run/module-state',
    "This run depends on state outside the program's function. A module's variables are a process's memory: each machine has its own, and a restart resets them.",
  );
  const violations = [{ ...first, details: [hintDetail(hint), ...first.details] }, ...others];
  return { ...file, info: { ...info, verdict: { ...info.verdict, violations } } };
}

/** Runs the request and returns the digest of its trace, or null if the run throws. */
function digestOf(request: RunRequest): string | null {
  try {
    return runScenario(request).info.digest;
  } catch {
    return null;
  }
}
