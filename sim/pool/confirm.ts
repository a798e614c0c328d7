/**
 * Confirms a failure before it is reported. A run must be a function of its seed, so a failure that does not
 * recur in a fresh context says nothing about the program. It shows that state leaks from one run to the
 * next.
 */
import { msg } from '../base/message.ts';
import { noSpin } from '../run/machines/spin.ts';
import { originOf, withOrigin } from '../run/scenario/origin.ts';
import type { CompleteScenario } from '../run/scenario/scenario.ts';
import { type RunRequest, runScenario } from '../run/run.ts';
import { withoutCombinations } from '../run/scenario/deployment.ts';
import { programOf } from '../runtimes/callback/callback.ts';
import { retireWorker } from '../runtimes/node/session.ts';
import type { Replays } from '../search/replays.ts';
import type { RunFile } from '../trace/codec.ts';
import { differentCode, FingerprintUnion } from '../trace/fingerprint.ts';
import { hintDetail, createViolation, type Violation, violationKey } from '../trace/violation.ts';
import { redactedDifference } from '../report/redaction.ts';
import { ranOutOfMemory } from '../trace/run_info.ts';

/** The violation that replaces the verdict of a seed whose runs differ. */
export function notReproducible(seed: string): Violation {
  const id = 'run/deterministic';
  return createViolation(
    { id },
    msg('run/diverged', 'Nondeterminism detected: two runs of seed {seed} diverge.', { seed }),
    0,
    {
      details: [
        msg(
          'run/state-outside-program',
          'The usual cause is state outside the program, such as a variable of the test file or a global. Runs and machines share it, and no crash clears it. Declare it inside the program or the script that uses it.',
        ),
      ],
    },
  );
}

/**
 * Repeats a run. Returns lines that explain how it differs from `file`, or null if it does not. With
 * `replays`, the same repetition also records the run for its explanation.
 */
export function findDivergence(request: RunRequest, file: RunFile, replays?: Replays): string[] | null {
  if (ranOutOfMemory(file.info)) return null;
  // Node programs share a worker thread, so a failure is repeated in a new one.
  if (!file.info.verdict.passed) retireWorker();
  const second = replays?.repeatOriginal() ?? runScenario(request);
  // The first run's trace takes some of the second's memory.
  if (ranOutOfMemory(second.info)) return null;
  const isSameTrace = second.info.digest === file.info.digest;
  if (isSameTrace && outcomeOf(second) === outcomeOf(file)) return null;
  // Only a plain run can show that the scenario is to blame, and not the recorder.
  if (replays !== undefined) return findDivergence(request, file);
  const { conflicts } = new FingerprintUnion([file.info.fingerprint, second.info.fingerprint]);
  if (conflicts.length > 0) return [`${differentCode(conflicts).message}. Run it again.`];
  const { message, details } = notReproducible(request.seed);
  return [
    message,
    ...details.map((detail) => detail.message),
    ...(isSameTrace
      ? ['the events are the same, but the verdicts differ']
      : redactedDifference(request.scenario, file, second)),
  ];
}

function outcomeOf({ info: { verdict } }: RunFile): string {
  return JSON.stringify([verdict.passed, verdict.violations.map(violationKey)]);
}

/**
 * Adds a hint to a failure if the run depends on a callback program's module variables. Each machine has its
 * own copy of them, but the author may expect the machines to share them. To find out, this repeats the run
 * with shared variables and compares the traces.
 */
export function explainModuleState(request: RunRequest, file: RunFile): RunFile {
  const { info } = file;
  const [first, ...others] = info.verdict.violations;
  const { reload, reloadMachines } = originOf(request.scenario) ?? {};
  // The watchdog would not recognize the loop in another scenario, and would wait out its whole limit.
  if (first === undefined || first.id === noSpin.id || reload === undefined) return file;
  if (!withoutCombinations(request.scenario.machines).some(programOf)) return file;
  let machines: CompleteScenario['machines'] | undefined;
  const shared =
    reloadMachines === undefined
      ? reload()
      : withOrigin(reload(), { source: { file: '' }, reloadMachines: () => (machines ??= reloadMachines()) });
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
