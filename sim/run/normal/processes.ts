/**
 * The goal of each supervised process. It may exit as its service's processes do in the baseline:
 *
 *     in the baseline            after the faults
 *     none exits                 it stays up, finishes its boot, and is ready
 *     some are still booting     the same, but it may wait in its boot, as a standby does
 *     some exit with 0           it does not keep exiting with an error
 *     some exit with an error    anything, because `mayFail` or a known failure allows that
 */
import { nsPerMs, nsPerSecond } from '../../../core/limits.ts';
import { msg } from '../../base/message.ts';
import { about } from '../../trace/subject.ts';
import { hintDetail, logLineDetail, type Property, type Violation } from '../../trace/violation.ts';
import { noFailure } from '../machines/process.ts';
import { ProcessMachine, type SupervisedProcess } from '../machines/process_machine.ts';
import type { ReadyCheck } from './ready_check.ts';
import type { World } from '../world/world.ts';
import type { LastingGoal, RecoveryGoals } from '../recovery/goals.ts';

/** A program's worst exit in a run. `waits` means that it never exited, and was still booting at the end. */
type Ending = 'waits' | 'completes' | 'fails';

/** The ending of each program in a run. A program that is absent has booted, and never exited. */
export type NormalExits = ReadonlyMap<string, Ending>;

/** The parts of a run that the goals need. */
interface ProcessContext {
  readonly world: World;
  readonly goals: RecoveryGoals;
  readonly machines: readonly ProcessMachine[];
  readonly readyCheck: ReadyCheck;
  /** The duration of the boot, for which a restart gets further time. */
  readonly bootMs: number;
  readonly baseline: { readonly exits: NormalExits; readonly lengthNs: number } | undefined;
}

const keepsRunning: Property = {
  id: 'process/keeps-running',
  scope: 'process',
  guarantee: 'A process that keeps running without faults does not end for good.',
};
const linesShown = 5;

/** Replicas share a key, because the seed decides which of them gets which role. */
function programOf({ lanes }: World, machine: string, process = ''): string {
  return `${lanes.find(({ name }) => name === machine)?.group}/${process}`;
}

/** Summarizes the exits of a run so far. */
export function findNormalExits(world: World): NormalExits {
  const exits = new Map<string, Ending>();
  for (const machine of world.endpoints.filter((each) => each instanceof ProcessMachine))
    for (const { name, process } of machine.supervised)
      if (process?.isBooting === true)
        exits.set(programOf(world, world.nameOf(machine.number), machine.isShared ? name : ''), 'waits');
  for (const { machine, process, code } of world.exits) {
    const program = programOf(world, machine, process);
    if (exits.get(program) !== 'fails') exits.set(program, code === 0 ? 'completes' : 'fails');
  }
  return exits;
}

/** Returns the goals of all processes, and requests each readiness URL again. */
export function processGoalsOf(context: ProcessContext): LastingGoal[] {
  const { world, machines, baseline } = context;
  return machines
    .filter(({ incarnation }) => incarnation > 0)
    .flatMap((machine) =>
      machine.supervised.map((process) => {
        process.readiness?.probe();
        const name = world.nameOf(machine.number);
        const program = programOf(world, name, machine.isShared ? process.name : undefined);
        // Without a baseline, every exit counts as normal.
        const ending = baseline === undefined ? 'fails' : baseline.exits.get(program);
        return goalOf(context, machine, process, ending);
      }),
    );
}

function goalOf(
  context: ProcessContext,
  machine: ProcessMachine,
  process: SupervisedProcess,
  ending: Ending | undefined,
): LastingGoal {
  const { world, goals, readyCheck, bootMs, baseline } = context;
  const normal = ending === 'waits' ? undefined : ending;
  const isBootOverdue = (): boolean => ending === undefined && process.process?.isBooting === true;
  const name = world.nameOf(machine.number) + (machine.isShared ? `/${process.name}` : '');
  const lastAbnormalExitNs = (): number => {
    const { code = 0, atMs = -Infinity } = process.lastExit ?? {};
    return normal === undefined || (normal === 'completes' && code !== 0) ? atMs * nsPerMs : -Infinity;
  };
  const hasEndedForGood = (): boolean => normal === undefined && process.isFinished;
  return {
    get defaultMs() {
      // In the baseline, the boot may have taken the whole run.
      return goals.defaultMs + bootMs + (isBootOverdue() ? (baseline?.lengthNs ?? 0) / nsPerMs : 0);
    },
    brokenNs() {
      if (hasEndedForGood()) return Infinity;
      const { host, readiness, isFinished } = process;
      const { nowNs } = world.scheduler;
      if (isBootOverdue()) return nowNs;
      // The delay before a restart does not count as time in which it has stayed up.
      if (normal === undefined || (lastAbnormalExitNs() > -Infinity && !isFinished))
        return host === null ? nowNs : Math.max(host.startedAtNs, readiness?.notReadyNs ?? -Infinity);
      // A program that is meant to exit starts many times, so only its present start must become ready.
      return host !== null && readiness?.holds === false ? readiness.notReadyNs : lastAbnormalExitNs();
    },
    isConfirmed: () => process.host === null || process.readiness?.holds !== false,
    onMissed() {
      if (hasEndedForGood()) reportEnd(context, name, process);
      else if (lastAbnormalExitNs() > world.healedNs) reportCrashLoop(world, name, process);
      else if (isBootOverdue()) readyCheck.reportUnfinishedBoot(name, machine.number, goals);
      else readyCheck.reportNotReady(name, goals);
    },
  };
}

function reportEnd({ world, baseline }: ProcessContext, name: string, { lastExit }: SupervisedProcess): void {
  const { host, code, atMs } = lastExit as NonNullable<typeof lastExit>;
  const seconds = Math.floor((baseline?.lengthNs ?? 0) / nsPerSecond);
  const fields = { machine: host.name, process: name, code, atNs: Math.round(atMs * nsPerMs) };
  const lines = world.logs.lines.filter(({ machine }) => machine === host.name).slice(-linesShown);
  world.report(
    keepsRunning,
    msg('process/ended', '{process} exited with code {code} at {atNs}, and has ended for good', fields),
    {
      ...host.causeOfFailure({}),
      details: [
        ...lines.map(({ atNs, text }) => logLineDetail(atNs, host.name, text)),
        hintDetail(
          msg(
            'process/ended-hint',
            "Without faults, it still runs after {seconds} s. If its supervisor restarts it after any exit, pass `restart: 'always'`. If it is a job that takes longer, raise `durationMs`.",
            { seconds },
          ),
        ),
      ],
      evidence: lines.map(({ event }) => event),
    },
  );
}

function reportCrashLoop(world: World, name: string, process: SupervisedProcess): void {
  // The loop only repeats a crash that the user has listed as known.
  const isNewCrash = (each: Violation): boolean => each.id === noFailure.id && world.isNew(each);
  if (process.lastExit?.host.hasCrashed === true && !world.violations.some(isNewCrash)) return;
  const { message, context } = describeCrashLoop(name, process);
  const known = world.violations.length;
  world.report(noFailure, message, context);
  for (const each of world.violations.slice(known)) world.rootCauses.add(each);
}

/** Describes the violation of a process that keeps exiting. `name` includes that of its machine. */
export function describeCrashLoop(name: string, { lastExit }: SupervisedProcess) {
  const { host, code } = lastExit as NonNullable<typeof lastExit>;
  const { reason, context } = host.exitCause ?? {
    reason: msg('process/exit-code', 'it exited with code {code}', { code }),
    context: host.causeOfFailure({}, { exitCode: code }),
  };
  const fields = { machine: host.name, process: name, reason };
  const message = about('process:crashLoop').msg(
    'process/crash-loop',
    '{process} keeps exiting after the faults have ended: {reason}',
    fields,
  );
  return { message, context };
}
