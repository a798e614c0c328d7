/**
 * The goal of each kind of operation: it does as well as in the baseline. An outcome is unserved, rejected or
 * successful, in that order (sim/trace/summary/served.ts):
 *
 *     baseline           abnormal after the faults            needed for a recovery
 *     200 200 200 200    any other outcome                    successes in a row
 *     200 404 200 200    an error, or a long run of 404       a success, and no error
 *     404 200 404 404    an error                             no error
 *     200 503 200 200    a long run without a success         a success
 *
 * A single abnormal outcome after ten normal ones is ignored, because the baseline may have missed a rare
 * one. That excuses only one error, and only a few rejections that nothing explains
 * (unexplained_rejections.ts). To see whether such an outcome recurs, the run goes on for three times the
 * operations that led up to it. Any other abnormal outcome is a failure, after which the kind needs ten
 * normal outcomes in a row. It also needs as many as it had in the short series between its failures, or a
 * kind that fails at random would pass on its first lucky series.
 *
 * Only an operation that starts after the deadline, or that hangs for that long, is a violation. So neither a
 * workload that sleeps nor a shrinker that removes operations can cause one.
 */
import { nsPerMs, nsPerSecond } from '../../../core/limits.ts';
import { msg, verbatim } from '../../base/message.ts';
import { about } from '../../trace/subject.ts';
import { hintDetail, logLineDetail, type Property } from '../../trace/violation.ts';
import {
  createKindClassifier,
  exemptionOf,
  type KindClassifier,
  kindOf,
} from '../activity/operation_kinds.ts';
import type { Scenario } from '../scenario/scenario.ts';
import type { Attempt } from '../workload/attempt.ts';
import type { ScriptClients } from '../workload/clients.ts';
import type { World } from '../world/world.ts';
import type { LastingGoal, RecoveryGoals } from '../recovery/goals.ts';
import { contradictsEarlierRead } from './unexplained_rejections.ts';

const servesAgain: Property = {
  id: 'workload/serves-again',
  kind: 'liveness',
  scope: 'workload',
  guarantee: 'When all faults have ended, each kind of operation does as well as without faults (liveness).',
};

/** The order of outcomes. */
export const Rank = { unserved: 0, rejected: 1, succeeded: 2 } as const;
/** Returns the `Rank` of an operation's outcome. */
export const rankOf = ({ disposition }: Attempt): number =>
  disposition === 'succeeded' || disposition === 'rejected' ? Rank[disposition] : Rank.unserved;
const wasServed = (attempt: Attempt): boolean => rankOf(attempt) > Rank.unserved;

/** The outcomes of one kind in the baseline, as ranks. */
export interface NormalOutcomes {
  readonly worst: number;
  /** The best among the last operations. */
  readonly best: number;
  /** A success if most of the last operations succeeded, or else a rejection. */
  readonly usual: number;
  /** This many operations in a row below `usual` are abnormal. */
  readonly shortfallsMax: number;
  /** The number of normal operations in a row that show a recovery. */
  readonly streak: number;
}

/** The number of operations that show whether service is normal. */
export const streakMax = 10;
/** A kind that is drawn at random is absent for this many of its intervals in fewer than 1 of 100 runs. */
const missedIntervalsMax = 5;
/** After a rare failure, a kind needs this many times the operations from the healing to that failure. */
const recurrenceFactor = 3;
/** More than this many would hardly be absent from the longer baseline by chance. */
const unexplainedRejectionsMax = 4;
const outcomeCharsMax = 160;
/** The demand on a kind that no baseline describes. */
const servedAtTimes: NormalOutcomes = {
  worst: Rank.unserved,
  best: Rank.rejected,
  usual: Rank.rejected,
  shortfallsMax: streakMax,
  streak: 1,
};

/** Summarizes the workload's operations of one kind in a baseline. Null if none was served. */
export function findNormalOutcomes(all: readonly Attempt[]): NormalOutcomes | null {
  if (!all.some(wasServed)) return null;
  // The system may still be starting until a client is first served.
  const warmUp = new Set(
    [...Map.groupBy(all, ({ client }) => client).values()].flatMap((own) =>
      own.slice(0, Math.max(0, own.findIndex(wasServed))),
    ),
  );
  const ranks = all.filter((each) => !warmUp.has(each)).map(rankOf);
  const last = ranks.slice(-streakMax);
  const successes = last.filter((rank) => rank === Rank.succeeded).length;
  const usual = 2 * successes > last.length ? Rank.succeeded : Rank.rejected;
  let [shortfalls, longest] = [0, 0];
  for (const rank of ranks) longest = Math.max(longest, (shortfalls = rank < usual ? shortfalls + 1 : 0));
  return {
    worst: ranks.reduce((a, b) => Math.min(a, b)),
    best: Math.max(...last),
    usual,
    shortfallsMax: streakMax + 2 * longest,
    // A few good outcomes may be luck, which a run cannot be expected to repeat.
    streak: Math.min(streakMax, Math.ceil(ranks.length / 2)),
  };
}

/**
 * Whether some kind of a run's operations has had no success among its last ones. Only then does a run
 * without faults need its baseline.
 */
export function hasStalledKind(
  world: World,
  { ended }: ScriptClients,
  operationKind: Scenario['operationKind'],
): boolean {
  const attempts = ended.filter(({ isScripted }) => isScripted);
  const hasSucceeded = (attempt: Attempt): boolean => rankOf(attempt) === Rank.succeeded;
  if (attempts.every(hasSucceeded)) return false;
  const classify = createKindClassifier(attempts, world);
  return [...Map.groupBy(attempts, (attempt) => kindOf(attempt, classify, operationKind))].some(
    ([kind, own]) => kind !== null && !own.slice(-streakMax).some(hasSucceeded),
  );
}

/** The part of a baseline that describes its operations. */
interface NormalService {
  readonly classify: KindClassifier;
  readonly outcomes: ReadonlyMap<string, NormalOutcomes | null>;
}

/** The goals of one run's workload. Create it when the faults are healed. */
export class OperationGoals {
  readonly goals: readonly KindGoal[];
  readonly world: World;
  readonly recovery: RecoveryGoals;
  readonly clients: ScriptClients;
  readonly kindOf: (attempt: Attempt) => string | null;
  /** The operations that have started since the healing and have ended, by client. */
  readonly endedSince = new Map<string, number>();
  /** Whether the run is compared with a baseline. */
  readonly hasBaseline: boolean;
  /** Returns a much longer baseline that has passed, if there is one. Call it only between two events. */
  readonly findLongBaseline: () => NormalService | undefined;
  hasWorkloadEnded = false;

  constructor(
    world: World,
    recovery: RecoveryGoals,
    clients: ScriptClients,
    baseline: NormalService | undefined,
    operationKind: Scenario['operationKind'],
    findLongBaseline: () => NormalService | undefined,
  ) {
    this.world = world;
    this.findLongBaseline = findLongBaseline;
    this.recovery = recovery;
    this.clients = clients;
    this.hasBaseline = baseline !== undefined;
    const attempts = [...clients.ended, ...clients.pending].filter(({ isScripted }) => isScripted);
    const classify = baseline?.classify ?? createKindClassifier(attempts, world);
    this.kindOf = (attempt) => kindOf(attempt, classify, operationKind);
    const byKind = new Map<string | null, KindGoal>();
    for (const [kind, own] of Map.groupBy(attempts, this.kindOf)) {
      if (kind === null) continue;
      const normal = baseline?.outcomes.get(kind);
      // Rule 5 reports a kind that is never served without faults.
      if (normal === null || !(world.hasHadFault || normal !== undefined || own.some(wasServed))) continue;
      byKind.set(kind, new KindGoal(this, kind, normal ?? servedAtTimes, own));
    }
    this.goals = [...byKind.values()];
    if (byKind.size > 0) world.declare(servesAgain);
    clients.onEnd = (attempt) => {
      if (attempt.startNs < world.healedNs) return;
      this.endedSince.set(attempt.client, (this.endedSince.get(attempt.client) ?? 0) + 1);
      byKind.get(this.kindOf(attempt))?.add(attempt);
    };
  }

  /** The time by which every kind was served again, unless there is no such kind. */
  get recoveredNs(): number | undefined {
    const times = this.goals.flatMap(({ recoveredNs }) => recoveredNs ?? []);
    return times.length === 0 ? undefined : Math.max(...times);
  }

  /** The number of operations since the healing. */
  get count(): number {
    return [...this.endedSince.values()].reduce((sum, each) => sum + each, 0);
  }

  onWorkloadEnd(): void {
    this.hasWorkloadEnded = true;
  }

  conclude(): void {
    if (this.world.violations.length === 0) for (const goal of this.goals) goal.conclude();
  }
}

class KindGoal implements LastingGoal {
  private readonly kind: string;
  /** When its first usual outcome since the last abnormal one ended. */
  recoveredNs: number | undefined;
  private readonly all: OperationGoals;
  private readonly normal: NormalOutcomes;
  /** Those since the healing. */
  private readonly failures: Attempt[] = [];
  private normalInRow = 0;
  /** The normal operations in the short series that failures have ended. */
  private normalBefore = 0;
  private shortfalls = 0;
  /** The errors that have each ended a series of ten or more normal operations. */
  private rareErrors = 0;
  private unexplainedRejections = 0;
  /** The rejections that the longer baseline has yet to explain, each with `count` at its end. */
  private readonly suspects: { readonly attempt: Attempt; readonly count: number }[] = [];
  /** Its operations since the healing. */
  private count = 0;
  /** The value of `count` at its last rare error or unexplained rejection. */
  private countAtRare = 0;
  /** The value of `all.count` after its last operation. */
  private countAtLast = 0;
  /** The number of all operations from one of this kind to the next. */
  private readonly interval: number;
  /** False for an operation that each client performs once, such as logging in. */
  private readonly recurs: boolean;

  constructor(all: OperationGoals, kind: string, normal: NormalOutcomes, earlier: readonly Attempt[]) {
    const { world, clients } = all;
    this.all = all;
    this.kind = kind;
    this.normal = normal;
    const ended = earlier.filter(({ endNs }) => endNs < Infinity);
    const [first, last] = [ended[0] as Attempt, ended.at(-1) as Attempt];
    const span = clients.ended.lastIndexOf(last) - clients.ended.indexOf(first);
    this.interval = span / Math.max(1, ended.length - 1);
    this.recurs = earlier.length > new Set(earlier.map(({ client }) => client)).size;
    if (world.hasHadFault) return;
    this.shortfalls = ended.length - 1 - ended.findLastIndex((each) => rankOf(each) >= normal.usual);
    if (this.shortfalls === 0) this.recoveredNs = ended.at(-1)?.endNs;
  }

  add(attempt: Attempt): void {
    const { worst, usual, shortfallsMax } = this.normal;
    const rank = rankOf(attempt);
    const { clients, world } = this.all;
    this.count++;
    this.countAtLast = this.all.count;
    this.shortfalls = rank < usual ? this.shortfalls + 1 : 0;
    if (rank < worst || this.shortfalls >= shortfallsMax) {
      if (this.normalInRow < streakMax) {
        this.failures.push(attempt);
        this.normalBefore += this.normalInRow;
      } else if (rank < worst && rank === Rank.unserved) {
        this.countAtRare = this.count;
        if (++this.rareErrors > 1) this.failures.push(attempt);
      } else if (rank < worst && contradictsEarlierRead(attempt, clients, world.healedNs))
        this.suspects.push({ attempt, count: this.count });
      [this.normalInRow, this.recoveredNs] = [0, undefined];
    } else {
      this.normalInRow++;
      if (rank >= usual) this.recoveredNs ??= attempt.endNs;
    }
  }

  brokenNs(): number {
    this.checkSuspects();
    return this.hung === undefined ? (this.failures.at(-1)?.startNs ?? -Infinity) : Infinity;
  }

  isConfirmed(lastedNs: number): boolean {
    const { all, failures } = this;
    const { world, recovery } = all;
    if (all.hasWorkloadEnded) return true;
    if (this.awaited.some(({ startNs }) => startNs <= lastedNs)) return false;
    const waitedMs = (world.scheduler.nowNs - world.healedNs) / nsPerMs;
    // The clients may sleep for good.
    if (waitedMs >= recovery.deadlineMs + recovery.defaultMs) return true;
    if (world.hasHadFault && all.count < streakMax) return false;
    if (this.recoveredNs !== undefined && this.count >= (1 + recurrenceFactor) * this.countAtRare) {
      const streak = Math.max(this.normal.streak, this.normalBefore);
      if (failures.length === 0 || this.normalInRow >= streak) return true;
    }
    const isAbandoned = all.count - this.countAtLast > missedIntervalsMax * this.interval;
    const wasTried = failures.length + this.normalInRow + this.countAtRare > 0;
    return isAbandoned && (!wasTried || waitedMs >= recovery.deadlineMs);
  }

  onMissed(): void {
    const { all, failures, hung, kind } = this;
    const { world, recovery } = all;
    // An error response says more than a timeout.
    const { server, client, outcome, event, startNs } =
      hung ?? failures.findLast((each) => each.disposition !== 'unanswered') ?? (failures.at(-1) as Attempt);
    const machine = server === 0 ? client : world.nameOf(server);
    const fields = {
      kind,
      machine,
      seconds: Math.floor((world.scheduler.nowNs - world.healedNs) / nsPerSecond),
      outcome: outcome?.slice(0, outcomeCharsMax) ?? msg('workload/unanswered', 'no response'),
    };
    const message =
      world.hasHadFault || all.hasBaseline
        ? about('workload:notServed').msg(
            'workload/not-served',
            '`{kind}` still failed on {machine} {seconds} s into the recovery phase: {outcome}',
            fields,
          )
        : about('workload:notServed').msg(
            'workload/stopped',
            '`{kind}` was served at first, and then kept failing on {machine} without any fault: {outcome}',
            fields,
          );
    // A line that starts with a space or `}` only continues a stack trace or an object.
    const line = world.logs.lines.findLast((each) => each.machine === machine && /^[^\s}]/.test(each.text));
    const details = [
      ...(hung
        ? [msg('workload/waited', '{client} has waited since {startNs}.', { client, startNs: hung.startNs })]
        : []),
      ...(line === undefined ? [] : [logLineDetail(line.atNs, machine, line.text.split('\n', 1)[0] ?? '')]),
      ...recovery.describeDeadline(),
      hintDetail(msg('workload/intended', 'If the failure is intended, as for a sale that sells out, add:')),
      hintDetail(verbatim(`  ${exemptionOf(kind)}`)),
    ];
    if (world.recorder !== null) {
      const isUsual = (each: Attempt): boolean =>
        rankOf(each) >= this.normal.usual && all.kindOf(each) === kind;
      const successes = all.clients.ended.filter((each) => each.startNs < startNs && isUsual(each));
      // If other clients are served late in the recovery phase, only this one's progress has stopped.
      const goesOn = (successes.at(-1)?.startNs ?? 0) > (world.healedNs + world.scheduler.nowNs) / 2;
      const success = successes.findLast((each) => !goesOn || each.client === client) ?? successes.at(-1);
      if (success !== undefined) world.recorder.lastSuccesses.set(kind, success.id);
    }
    world.report(servesAgain, message, { cause: { operation: kind }, evidence: [event], details });
  }

  conclude(): void {
    const { world } = this.all;
    const fields = { kind: this.kind };
    if (this.recoveredNs !== undefined) return;
    if (this.failures.length >= streakMax || this.shortfalls >= this.normal.shortfallsMax)
      world.leaveUndecided(
        servesAgain,
        msg(
          'workload/ended-failing',
          '`{kind}` kept failing until the workload ended, which was before the deadline. Let the workload loop',
          fields,
        ),
      );
    else if (this.recurs && world.hasHadFault)
      world.warn(
        msg(
          'workload/not-repeated',
          'The recovery of `{kind}` was not checked, because the workload did not keep trying it after the faults. Let the workload loop, or repeat it in `finalReads`.',
          fields,
        ),
        { kind: 'unchecked' },
      );
  }

  /** Counts the suspects as rare failures, if the longer baseline has only successes of this kind. */
  private checkSuspects(): void {
    const { all, failures } = this;
    for (const { attempt, count } of this.suspects.splice(0)) {
      if (all.findLongBaseline()?.outcomes.get(this.kind)?.worst !== Rank.succeeded) return;
      this.countAtRare = Math.max(this.countAtRare, count);
      if (++this.unexplainedRejections <= unexplainedRejectionsMax) continue;
      failures.splice(failures.findLastIndex(({ endNs }) => endNs <= attempt.endNs) + 1, 0, attempt);
    }
  }

  /**
   * Its operations in progress. One that began during the faults may be on a dead connection, so it counts
   * only if its client does nothing else.
   */
  private get awaited(): Attempt[] {
    const { world, clients, endedSince } = this.all;
    return [...clients.pending].filter(
      (each) =>
        (each.startNs >= world.healedNs || !endedSince.has(each.client)) &&
        this.all.kindOf(each) === this.kind,
    );
  }

  private get hung(): Attempt | undefined {
    const { world, recovery } = this.all;
    const latestStartNs = world.scheduler.nowNs - recovery.deadlineMs * nsPerMs;
    if (latestStartNs < world.healedNs) return undefined;
    return this.awaited.find(({ startNs }) => startNs <= latestStartNs);
  }
}
