/**
 * Checks that the workload is served again once the faults are healed, whatever kind of workload it is:
 *
 *     workload/progress        each client that keeps trying gets a response
 *     workload/serves-again    each kind of operation that was served regularly is served again
 *
 * If several machines served a kind side by side before the first fault, each of them must. A leader and its
 * standby did not, so either will do.
 *
 * A violation needs an operation that still fails after the deadline. Without one, as when the workload has
 * dropped the kind, it is reported as unchecked. So the shrinker cannot cause a violation by removing the
 * operation that would have succeeded.
 *
 *     faults   |-------|                    deadline
 *     GET      ok  x  x  x  ok                 |         served again
 *     PUT      ok  x  x  x  x  x  x  x  x  x   |  x      violation
 *     POST     ok  x  x                        |         unchecked
 *
 * An attempt is one operation. It is answered if it gets any response, and served if that is a success or a
 * rejection such as a 404. Otherwise it has failed. An obligation is a kind that must be served again. A kind
 * that was not served regularly is unreliable, and gets at most a warning. A goal is a condition with a
 * deadline: its `isMet` is polled after every event, and ends the wait if it is true. A probe is a request
 * that the runner repeats by itself. An attempt has a `route` if the workload generated it from a list of
 * HTTP routes, and `repeat` if it can be sent again. Kinds are names such as `GET /orders/*`. A null kind
 * need not be served again. A watch is the state of waiting for one obligation. `server` is a machine's
 * number, or `anyServer` if it is unknown or any will do.
 *
 * `about(subject).msg(id, ...)` creates a message with a subject, which says how the property was violated. A
 * violation's `cause` has labels that tell bugs apart. Known failures match these two, whereas the id names
 * the wording.
 */
import { nsPerMs, nsPerSecond } from '../../../core/limits.ts';
import { groupBy } from '../../base/group_by.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';
import { formatShortTime } from '../../faults/schedule.ts';
import { isServed } from '../../trace/served.ts';
import { logLineDetail, type Property } from '../../trace/violation.ts';
import type { Scenario } from '../scenario/scenario.ts';
import { significantAttempts, createKindClassifier } from './operation_kinds.ts';
import type { Attempt } from '../workload/attempt.ts';
import type { ScriptClients } from '../workload/clients.ts';
import type { World } from '../world/world.ts';
import type { RecoveryGoal, RecoveryGoals } from '../recovery/goals.ts';
import { about } from '../../trace/subject.ts';

const progress: Property = {
  id: 'workload/progress',
  kind: 'liveness',
  scope: 'workload',
  guarantee:
    'When all faults have ended, every client gets a response within a bounded virtual time (liveness).',
};

const servesAgain: Property = {
  id: 'workload/serves-again',
  kind: 'liveness',
  scope: 'workload',
  guarantee:
    'When all faults have ended, each kind of operation that was served before is served again (liveness).',
};

/** A kind that is drawn at random misses this many of its turns in fewer than 1 of 100 runs. */
const missedTurnsMax = 5;
/** The repetitions before a deadline. Each dead connection in a correct server's pool may fail one. */
const repeatsMin = 24;
const firstRepeatMs = 50;
/** One write may have taken effect despite its error, and then fail as a duplicate. Several rarely all do. */
const retriesMin = 3;
const tooManyRequests = 429;
const insufficientStorage = 507;
/** A correct server may keep responding with these for longer than any deadline: a rate limit, a quota. */
const limitStatuses = [tooManyRequests, insufficientStorage];
/** The longest usual window of a rate limit. */
const rateLimitWindowNs = 3600 * nsPerSecond;
const outcomeCharsMax = 160;
const anyServer = 0;

/** A kind of operation that must be served again. */
interface Obligation {
  readonly kind: string;
  /** The machine that must serve it, or `anyServer`. */
  readonly server: number;
  /** In the order in which they ended. */
  readonly attempts: Attempt[];
  /** Set if it has missed its deadline with the status 429. It then gets a second deadline after a pause. */
  wasRateLimited?: true;
}

const wasServed = ({ disposition }: Attempt): boolean => disposition !== 'pending' && isServed(disposition);
const hasFailed = (attempt: Attempt | undefined): boolean => attempt !== undefined && !wasServed(attempt);
const hasSucceeded = ({ disposition }: Attempt): boolean => disposition === 'succeeded';
const wasAnswered = ({ disposition }: Attempt): boolean => disposition !== 'unanswered';

/** Returns the failures since the kind was last served that the runner can safely send again. */
function retryableFailuresOf({ attempts }: Obligation): Attempt[] {
  const failures = attempts.slice(attempts.findLastIndex(wasServed) + 1);
  // An unanswered write may have taken effect, so a correct server could fail its retry as a duplicate.
  const isSafe = (each: Attempt): boolean => wasAnswered(each) || Object(each.input).method === 'GET';
  return failures.filter((each) => each.repeat !== undefined && isSafe(each));
}

/**
 * Whether a kind worked reliably in its attempts before the first fault (`early`). At least half must have
 * been served in the span from the first served one to the last, or to the end if only one was served.
 * Brackets show that span:
 *
 *     x x [ok x ok] x x    yes: the first failures are due to the boot, and the last ones may be the bug
 *     x x [ok x x x]       no: a single success may be luck, so the failures after it count
 *     x x x                still booting, so one served attempt at any later time is enough
 */
function wasServedRegularly(allAttempts: readonly Attempt[], early: readonly Attempt[]): boolean {
  if (!early.some(wasServed)) return allAttempts.some(wasServed);
  const first = early.findIndex(wasServed);
  const last = early.findLastIndex(wasServed);
  const wasServedOnce = first === last;
  const steady = wasServedOnce ? early.slice(first) : early.slice(first, last + 1);
  return steady.filter(wasServed).length >= steady.length / 2;
}

/**
 * Whether the workload's own data seems to have filled a quota: the kind's route allows for that, and it
 * began to fail for good before any fault. `early` is the prefix of `attempts` before the first fault.
 */
function hasUsedUpQuota(attempts: readonly Attempt[], early: readonly Attempt[]): boolean {
  if (attempts[0]?.route?.mayUseUpQuota !== true || early.length === 0) return false;
  const fromLastEarlyAttempt = attempts.slice(early.length - 1);
  return fromLastEarlyAttempt.every(hasFailed);
}

/**
 * Returns the machines that served these attempts side by side, and so must each serve again. Empty if any
 * machine will do: there is only one, one is a standby that never served, or they took turns.
 */
function findSideBySideServers(attempts: readonly Attempt[]): number[] {
  const withKnownServer = attempts.filter(({ server }) => server !== anyServer);
  const byServer = groupBy(withKnownServer, ({ server }) => server);
  if (byServer.size < 2) return [];
  const perServer = [...byServer.values()];
  const hasStandby = perServer.some((own) => !own.some(wasServed));
  if (hasStandby) return [];
  const firstServedNs = perServer.map((own) => (own.find(wasServed) as Attempt).endNs);
  // If one machine was failing when the last one began to serve, they only took turns.
  const lastBeganNs = Math.max(...firstServedNs);
  const tookTurns = perServer.some((own) => hasFailed(own.findLast(({ endNs }) => endNs <= lastBeganNs)));
  return tookTurns ? [] : [...byServer.keys()];
}

/** Whether the attempt went to the machine that an obligation requires. */
const wentTo = (server: number, attempt: Attempt): boolean =>
  server === anyServer || server === attempt.server;

/** Returns the kind's last attempt, if the workload generated it from a route and so it may be repeated. */
function generatedProbesOf({ attempts }: Obligation): Attempt[] {
  const last = attempts.at(-1);
  return last?.route === undefined ? [] : [last];
}

/** Picks the failure to quote: the last error response, which says more than a timeout, or else the last. */
function exampleOf(failures: readonly Attempt[]): Attempt {
  return failures.findLast(({ disposition }) => disposition === 'errored') ?? (failures.at(-1) as Attempt);
}

/** Returns the HTTP status to quote if a rate limit or a quota explains all failures, or else undefined. */
function limitStatusOf(failures: readonly Attempt[]): number | undefined {
  // Failures without a status, such as timeouts, count neither for nor against a limit.
  const statuses = failures.map(({ status }) => status).filter((status) => status !== undefined);
  return statuses.every((status) => limitStatuses.includes(status)) ? exampleOf(failures).status : undefined;
}

/** The state of waiting for one kind of operation to be served again. */
interface KindWatch {
  readonly obligation: Obligation;
  readonly fromNs: number;
  /** Whether a single rejection, such as a 404, is too little to show that the kind is served. */
  readonly needsSuccess: boolean;
  /** The attempts that have failed since `fromNs`. */
  readonly failures: Attempt[];
  /** The attempts that were served since the last failure. */
  servedInRow: Attempt[];
  /** The number of the obligation's attempts that have been examined. */
  examined: number;
  isDone: boolean;
}

type Diagnosis = { state: 'undecided' | 'stuckClient' } | { state: 'broken'; failures: readonly Attempt[] };

/** A client that gets no response, with all of its attempts. */
interface StuckClient {
  readonly name: string;
  readonly attempts: readonly Attempt[];
}

/** The checks of one run. Create it when the faults are healed. */
export class ServedAgain {
  private readonly world: World;
  private readonly goals: RecoveryGoals;
  private readonly clients: ScriptClients;
  private readonly firstFaultNs: number;
  /** Returns null for an input that the user's `operationKind` exempts. */
  private readonly kindOfInput: (input: unknown) => string | null;
  private readonly obligations: readonly Obligation[];
  /** The kinds that have no obligation, because they were not served regularly. */
  private readonly unreliableKinds: readonly Obligation[];
  private readonly watched: ReturnType<RecoveryGoals['watch']>[] = [];
  /** The clients that have had no response since their goal was set. */
  private readonly waiting = new Set<string>();
  /** The number of operations that were served since the faults were healed. */
  private servedCount = 0;
  /** When the workload was held so that rate limits could expire, or Infinity. */
  private pauseStartNs = Infinity;

  /** Starts the deadlines of all clients and kinds. `firstFaultNs` is Infinity in a run without faults. */
  constructor(
    world: World,
    goals: RecoveryGoals,
    clients: ScriptClients,
    firstFaultNs: number,
    operationKind: Scenario['operationKind'],
  ) {
    this.world = world;
    this.goals = goals;
    this.clients = clients;
    this.firstFaultNs = firstFaultNs;
    const inputs = clients.ended.map(({ input }) => input);
    this.kindOfInput = createKindClassifier(inputs, operationKind, world);
    const { obligations, unreliableKinds } = this.classifyKinds();
    this.obligations = obligations;
    this.unreliableKinds = unreliableKinds;
    this.recordAttemptsAsTheyEnd();
    // The verdict lists each declared property, so one with nothing to check is left out.
    world.declare(progress);
    if (this.obligations.length > 0) world.declare(servesAgain);
    this.watchClients(clients.running);
    this.obligations.forEach((each, probeOrder) => this.watchKind(each, probeOrder));
  }

  /** Names an attempt's kind, by its route or else by its input. Null if it need not be served again. */
  private kindOf({ route, input }: Attempt): string | null {
    if (route === undefined) return this.kindOfInput(input);
    // A correct `POST /users` may fail whenever the workload generates the same name again. So a route counts
    // only once it has shown that it accepts repeated requests.
    return route.isRepeatable() ? route.name : null;
  }

  /**
   * From now on, notes each attempt that ends: for its client's progress, in the lists of its kind, and in
   * `servedCount`. If many attempts are served but none is of some kind, the workload has abandoned that
   * kind.
   */
  private recordAttemptsAsTheyEnd(): void {
    const byKind = groupBy([...this.obligations, ...this.unreliableKinds], ({ kind }) => kind);
    this.clients.onEnd = (attempt) => {
      if (wasServed(attempt)) this.servedCount++;
      if (wasAnswered(attempt)) this.waiting.delete(attempt.client);
      // A null kind, or one that is new since the faults, has no list.
      const ofSameKind = byKind.get(this.kindOf(attempt) ?? '') ?? [];
      for (const { server, attempts } of ofSameKind) if (wentTo(server, attempt)) attempts.push(attempt);
    };
  }

  /** Runs the world until the checks are decided. */
  settle(): void {
    this.goals.settle(this.watched);
  }

  /**
   * Repeats the checks for the clients and kinds whose latest attempt has failed, as when a stale connection
   * trips a circuit breaker. A run that has already failed needs no second look.
   */
  settleRelapses(): void {
    if (this.world.violations.length > 0) return;
    // A kind that missed its first deadline with the status 429 can pass only once that limit has expired.
    if (this.obligations.some(({ wasRateLimited }) => wasRateLimited)) this.waitOutRateLimits();
    const { ended: endedAttempts, running: runningNames } = this.clients;
    const lastOf = (name: string) => endedAttempts.findLast(({ client }) => client === name);
    this.watchClients(runningNames.filter((name) => lastOf(name)?.disposition === 'unanswered'));
    this.obligations
      .filter(({ attempts }) => hasFailed(attempts.at(-1)))
      .forEach((each, probeOrder) => this.watchKind(each, probeOrder));
    this.settle();
  }

  /**
   * Pauses the workload before a second try. A rate limit expires meanwhile, but a server that never frees
   * the slots of failed requests still responds with 429.
   */
  private waitOutRateLimits(): void {
    const { world } = this;
    // The limit has left the check undecided. The second try decides it afresh.
    world.undecided.delete(servesAgain.id);
    this.pauseStartNs = world.scheduler.nowNs;
    world.workloadHeldUntilNs = this.pauseStartNs + rateLimitWindowNs;
    world.run(world.workloadHeldUntilNs);
  }

  /**
   * The last step of a run that may still pass. It retries the kinds that were failing when the workload
   * ended, and warns of those whose recovery is still not shown. Call it after the scenario's checks, which
   * must not see the retries. The machines are stopped for those checks, and `resume` lets them run again.
   */
  conclude(resume: () => void): void {
    const { world } = this;
    const cannotPass = (): boolean => world.violations.length > 0 || world.undecided.size > 0;
    if (cannotPass()) return;
    // One retry may rightly fail as a duplicate, so a kind needs several requests to retry.
    const failing = this.obligations.filter((each) => retryableFailuresOf(each).length >= retriesMin);
    if (failing.length > 0) {
      resume();
      this.retryAfterWorkload(failing);
    }
    const hadFaults = this.firstFaultNs < Infinity;
    // Without faults, there was nothing to recover from. The retries may also have failed the run.
    if (hadFaults && !cannotPass()) this.warnOfUncheckedKinds();
  }

  /** Repeats the failed requests of these kinds as probes, until each kind is decided. */
  private retryAfterWorkload(failing: readonly Obligation[]): void {
    // Probes need running clients. So start them with nothing to do, in the phase that follows the workload.
    this.clients.start((client) => client.sleep(0), 'finalReads');
    // Each watch schedules its probes, which are sent while `settle` runs the world.
    failing.forEach((each, probeOrder) => this.watchKind(each, probeOrder, retryableFailuresOf(each)));
    this.settle();
  }

  /** Warns once for each kind whose recovery the run has not shown, however many machines serve it. */
  private warnOfUncheckedKinds(): void {
    // Each kind has exactly one entry for `anyServer`, which holds all its attempts.
    const onePerKind = [...this.obligations, ...this.unreliableKinds].filter(
      ({ server }) => server === anyServer,
    );
    for (const each of onePerKind) {
      const warning = this.explainUnchecked(each);
      if (warning !== undefined) this.world.warn(warning, { kind: 'unchecked' });
    }
  }

  // --- Kinds of operation

  /**
   * Returns a warning if the run leaves a kind's recovery in doubt, for one of three reasons:
   *
   * - It was served again, but in the end only with rejections, although it once succeeded.
   * - It was not served again, and had not been served regularly before the faults either.
   * - It was not served again, because the workload stopped trying it.
   */
  private explainUnchecked({ kind, attempts }: Obligation): StructuredMessage | undefined {
    // Scripted attempts are the workload's own, as opposed to its setup, its final reads and probes.
    const scripted = attempts.filter(({ isScripted }) => isScripted);
    // An operation that each client's script performs only once, such as logging in, need not recur.
    const clientCount = new Set(scripted.map(({ client }) => client)).size;
    if (scripted.length <= clientCount) return undefined;
    const served = attempts.filter(wasServed);
    const wasServedAgain = served.some(({ startNs }) => startNs >= this.world.healedNs);
    if (wasServedAgain) {
      const lastServed = served.slice(-significantAttempts);
      const turnedToRejections = served.some(hasSucceeded) && !lastServed.some(hasSucceeded);
      if (!turnedToRejections) return undefined;
      return msg(
        'workload/only-rejected',
        '`{kind}` succeeded at first, but was only rejected in the end, as with a 4xx status. If that is wrong, state its success in `eventually`.',
        { kind },
      );
    }
    if (this.unreliableKinds.some((each) => each.kind === kind))
      return msg(
        'workload/irregular',
        'The recovery of `{kind}` was not checked, because it was not served regularly before the faults.',
        { kind },
      );
    return msg(
      'workload/not-repeated',
      'The recovery of `{kind}` was not checked, because the workload did not keep trying it after the faults. Let the workload loop, or repeat it in `finalReads`.',
      { kind },
    );
  }

  /**
   * Divides the kinds of operation so far into obligations, and the unreliable rest, which may fail without a
   * bug. A kind gets one obligation for any machine, and one for each machine that served it side by side.
   */
  private classifyKinds(): { obligations: Obligation[]; unreliableKinds: Obligation[] } {
    const { ended: endedAttempts } = this.clients;
    const isEarly = ({ endNs }: Attempt): boolean => endNs < this.firstFaultNs;
    // If nothing was answered before the first fault, and nothing was served since, that fault may have
    // broken the service for good. No kind had a chance to be served regularly, so all must recover.
    const wasBrokenFromStart =
      !endedAttempts.filter(isEarly).some(wasAnswered) && !endedAttempts.some(wasServed);
    const obligations: Obligation[] = [];
    const unreliableKinds: Obligation[] = [];
    for (const [kind, attempts] of groupBy(endedAttempts, (each) => this.kindOf(each))) {
      const early = attempts.filter(isEarly);
      const isExpectedToWork = wasBrokenFromStart || wasServedRegularly(attempts, early);
      // A quota that the workload filled before any fault stays full, even on a correct server.
      if (isExpectedToWork && !hasUsedUpQuota(attempts, early))
        for (const server of [anyServer, ...findSideBySideServers(early)])
          obligations.push({ kind, server, attempts: attempts.filter((each) => wentTo(server, each)) });
      else unreliableKinds.push({ kind, server: anyServer, attempts });
    }
    return { obligations, unreliableKinds };
  }

  /**
   * Starts the deadline by which a kind must be served again. Meanwhile the runner repeats the requests in
   * `probes`. Without any, it relies on the workload to try the kind. `probeOrder` staggers the kinds'
   * probes.
   */
  private watchKind(
    obligation: Obligation,
    probeOrder: number,
    probes = generatedProbesOf(obligation),
  ): void {
    if (probes.length === 0) return this.watchWorkload(obligation);
    // A repeated request may rightly be rejected as a duplicate, so a rejection is enough.
    const watch = this.createWatch(obligation, { needsSuccess: false });
    this.sendProbes(watch, probes, (probeOrder + 1) * firstRepeatMs);
    this.startDeadline(watch, () => {
      this.finishWatchIfServed(watch);
      return watch.isDone;
    });
  }

  /** Waits for the workload's own attempts of a kind to be served, unless it stops trying that kind. */
  private watchWorkload(obligation: Obligation): void {
    const { attempts } = obligation;
    // A 404 for one key says little about the others, so a kind that has succeeded must succeed again.
    const watch = this.createWatch(obligation, { needsSuccess: attempts.some(hasSucceeded) });
    // Once this many operations are served, a workload that still uses the kind would have tried it.
    const dueCount = this.servedCount + missedTurnsMax * this.operationsPerTurn(attempts);
    this.startDeadline(watch, () => {
      this.finishWatchIfServed(watch);
      if (!watch.isDone) watch.isDone = this.isAbandoned(watch, dueCount);
      return watch.isDone;
    });
  }

  /** Returns the state of a wait that begins now, and so ignores the attempts that have already ended. */
  private createWatch(obligation: Obligation, { needsSuccess }: { needsSuccess: boolean }): KindWatch {
    const fromNs = this.world.scheduler.nowNs;
    const examined = obligation.attempts.length;
    return { obligation, fromNs, needsSuccess, failures: [], servedInRow: [], examined, isDone: false };
  }

  /** Polls a kind until its deadline. A miss is no violation yet: an attempt must also fail after it. */
  private startDeadline(watch: KindWatch, pollIsDone: () => boolean): void {
    this.addGoal({
      isMet: pollIsDone,
      onMissed: (waitedMs) => this.awaitLateFailure(watch, pollIsDone, waitedMs),
    });
  }

  /**
   * Adds the newly ended attempts to a watch, and sets `isDone` if they show a recovery. Only one that began
   * during the watch can show that.
   */
  private finishWatchIfServed(watch: KindWatch): void {
    const { attempts } = watch.obligation;
    while (watch.examined < attempts.length && !watch.isDone) {
      const attempt = attempts[watch.examined++] as Attempt;
      const beganDuringWatch = attempt.startNs >= watch.fromNs;
      if (hasFailed(attempt)) {
        watch.failures.push(attempt);
        watch.servedInRow = [];
      } else if (beganDuringWatch) this.noteServed(watch, attempt);
    }
  }

  /**
   * Notes a served attempt, which ends the watch and gives the kind's recovery time. But if the watch
   * `needsSuccess`, because the kind has succeeded before, one rejection is not enough: a 404 for one key
   * says little about the others.
   */
  private noteServed(watch: KindWatch, attempt: Attempt): void {
    const { obligation, servedInRow, failures, needsSuccess } = watch;
    servedInRow.push(attempt);
    // Many rejections in a row do show that the kind no longer fails.
    if (needsSuccess && !hasSucceeded(attempt) && servedInRow.length < significantAttempts) return;
    watch.isDone = true;
    const firstServed = servedInRow[0] as Attempt;
    // If nothing failed, there was no outage, so only the request's own latency is recorded.
    const outageStartNs = failures.length > 0 ? this.world.healedNs : firstServed.startNs;
    this.goals.record(obligation.kind, firstServed.endNs - outageStartNs);
  }

  /**
   * Whether it is pointless to wait for the workload to try a kind: its clients have finished, or `dueCount`
   * operations were served and none of this kind failed. An attempt that is still open is always awaited.
   */
  private isAbandoned({ obligation, failures }: KindWatch, dueCount: number): boolean {
    const isOverdue = failures.length === 0 && this.servedCount >= dueCount;
    return (this.clients.running.length === 0 || isOverdue) && this.pendingOf(obligation) === undefined;
  }

  /** Repeats the requests in turn, with a capped exponential backoff, until the watch is done. */
  private sendProbes(watch: KindWatch, probes: readonly Attempt[], delayMs: number, sentCount = 0): void {
    // The cap fits `repeatsMin` probes into the deadline, enough to use up a pool's dead connections.
    const cappedMs = Math.min(delayMs, this.goals.deadlineMs / repeatsMin);
    this.world.after(Math.ceil(cappedMs * nsPerMs), () => {
      if (watch.isDone) return;
      probes[sentCount % probes.length]?.repeat?.(watch.obligation.server);
      this.sendProbes(watch, probes, 2 * delayMs, sentCount + 1);
    });
  }

  /**
   * After a deadline of `waitedMs` was missed, waits for proof that the kind is still broken: one more
   * failure, with at least two in all, or an attempt that hangs for that long. `pollIsDone` says whether it
   * has recovered or been abandoned.
   */
  private awaitLateFailure(watch: KindWatch, pollIsDone: () => boolean, waitedMs: number): void {
    // A single failure proves nothing, because it may be due to a dead connection in a pool.
    const failuresNeeded = Math.max(2, watch.failures.length + 1);
    const pollAndReport = (): boolean => {
      if (pollIsDone()) return true;
      const diagnosis = this.diagnose(watch, failuresNeeded, waitedMs);
      if (diagnosis.state === 'broken') this.concludeFailingKind(watch.obligation, diagnosis.failures);
      // The third state, `stuckClient`, also ends the watch, because `workload/progress` reports it.
      watch.isDone = diagnosis.state !== 'undecided';
      return watch.isDone;
    };
    // If no proof arrives in time, the kind stays unchecked, which is no violation.
    const giveUp = () => (watch.isDone = true);
    this.addGoal({ withinMs: this.goals.defaultMs, isMet: pollAndReport, onMissed: giveUp });
  }

  /**
   * Finds a kind broken if it has `failuresNeeded` failures, or an attempt has hung for `hungMs`. But if that
   * attempt's client is still `waiting` for any response, it is a stuck client, which `workload/progress`
   * reports.
   */
  private diagnose({ obligation, failures }: KindWatch, failuresNeeded: number, hungMs: number): Diagnosis {
    const lastFailure = failures.at(-1);
    if (lastFailure !== undefined && this.waiting.has(lastFailure.client)) return { state: 'stuckClient' };
    if (failures.length >= failuresNeeded) return { state: 'broken', failures };
    const pending = this.pendingOf(obligation);
    const isHung = pending !== undefined && this.world.scheduler.nowNs - pending.startNs >= hungMs * nsPerMs;
    if (!isHung) return { state: 'undecided' };
    if (this.waiting.has(pending.client)) return { state: 'stuckClient' };
    return { state: 'broken', failures: [...failures, pending] };
  }

  /** Starts a goal's deadline, and adds the goal to those that `settle` waits for. */
  private addGoal(goal: RecoveryGoal): void {
    this.watched.push(this.goals.watch(goal));
  }

  /** Returns how far apart these attempts are on average: 3 if they were every third of all operations. */
  private operationsPerTurn(attempts: readonly Attempt[]): number {
    const { ended } = this.clients;
    const span = ended.lastIndexOf(attempts.at(-1) as Attempt) - ended.indexOf(attempts[0] as Attempt);
    return span / Math.max(1, attempts.length - 1);
  }

  /** Returns the oldest attempt of the obligation's kind that has not ended. */
  private pendingOf({ kind, server }: Obligation): Attempt | undefined {
    return [...this.clients.pending].find((each) => wentTo(server, each) && this.kindOf(each) === kind);
  }

  /**
   * Reports a kind that still fails. If a rate limit or a quota may explain that, it leaves the check
   * undecided instead. A limit is no excuse if the user has set the deadline, or if it has outlasted a long
   * pause of the workload.
   */
  private concludeFailingKind(obligation: Obligation, failures: readonly Attempt[]): void {
    const { kind } = obligation;
    const limitStatus = limitStatusOf(failures);
    if (limitStatus === undefined) return this.reportKind(kind, failures);
    // The pause is shared, so it counts against this kind only if this kind was limited before.
    const isSecondTry = obligation.wasRateLimited === true;
    const isViolation = this.goals.hasUserLimit || (isSecondTry && this.haveLimitsOutlastedPause());
    // Unlike a quota, a rate limit expires. If the run has no violation, a pause and a second try follow. The
    // flag is set only now, because `isViolation` depends on its earlier value.
    if (limitStatus === tooManyRequests) obligation.wasRateLimited = true;
    if (isViolation) return this.reportKind(kind, failures);
    this.world.leaveUndecided(
      servesAgain,
      msg(
        'workload/limited',
        '`{kind}` still got the status {status} at the deadline. Either the service never recovers, or the workload has used up its limit: raise that for the test',
        { kind, status: limitStatus },
      ),
    );
  }

  /** Whether the workload was paused to let rate limits expire, and no limited kind was served afterwards. */
  private haveLimitsOutlastedPause(): boolean {
    const wasPaused = this.pauseStartNs < Infinity;
    const attempts = this.obligations
      .filter(({ wasRateLimited }) => wasRateLimited)
      .flatMap((each) => each.attempts);
    return wasPaused && !attempts.some((each) => each.startNs > this.pauseStartNs && wasServed(each));
  }

  /**
   * Reports a violation of `workload/serves-again`. It quotes one failure, and the last log line of its
   * server, or of its client if the server is unknown.
   */
  private reportKind(kind: string, failures: readonly Attempt[]): void {
    const { server, client, outcome, event } = exampleOf(failures);
    const { world } = this;
    const isServerKnown = server !== anyServer;
    const machine = isServerKnown ? world.nameOf(server) : client;
    const message = about('workload:notServed').msg(
      'workload/not-served',
      '`{kind}` still failed on {machine} {seconds} s after all faults had ended: {outcome}',
      {
        kind,
        machine,
        seconds: Math.floor((world.scheduler.nowNs - world.healedNs) / nsPerSecond),
        outcome: outcome?.slice(0, outcomeCharsMax) ?? msg('workload/unanswered', 'no response'),
      },
    );
    // A line that starts with a space or `}` only continues a stack trace or an object.
    const line = world.logs.lines.findLast((each) => each.machine === machine && /^[^\s}]/.test(each.text));
    const details = [
      msg('workload/attempts', 'No attempt succeeded, and {count} failed.', { count: failures.length }),
      ...(line === undefined ? [] : [logLineDetail(line.atNs, machine, line.text.split('\n', 1)[0] ?? '')]),
      ...this.goals.describeDeadline(),
    ];
    world.report(servesAgain, message, { cause: { operation: kind }, evidence: [event], details });
  }

  // --- Clients

  /** Starts the deadline by which each of these clients must get a response or finish. */
  private watchClients(names: readonly string[]): void {
    const { world, clients, waiting } = this;
    const { nowNs: fromNs } = world.scheduler;
    for (const name of names) waiting.add(name);
    const isMet = (): boolean => {
      // Drop the clients that have finished. `recordAttemptsAsTheyEnd` drops those that get a response.
      for (const name of waiting) if (!clients.running.includes(name)) waiting.delete(name);
      return waiting.size === 0;
    };
    this.addGoal({ isMet, onMissed: (waitedMs) => this.reportStuckClients(names, fromNs, waitedMs) });
  }

  /** Reports the clients that tried in vain to get a response since `fromNs`, in the order of `names`. */
  private reportStuckClients(names: readonly string[], fromNs: number, waitedMs: number): void {
    const stuck = this.findStuckClients(fromNs);
    // The other clients were only sleeping, so they no longer count as waiting for a response.
    for (const name of this.waiting) if (!stuck.some((each) => each.name === name)) this.waiting.delete(name);
    stuck.sort((a, b) => names.indexOf(a.name) - names.indexOf(b.name));
    // Clients that wait for different operations may have met different bugs.
    for (const [operation, group] of groupBy(stuck, ({ attempts }) => this.awaitedKindOf(attempts, fromNs)))
      this.reportClients(operation, group, waitedMs);
  }

  /**
   * Returns the clients that are still `waiting` for a response, and have had an open operation since their
   * deadline began at `fromNs`. A client without one was only sleeping.
   */
  private findStuckClients(fromNs: number): StuckClient[] {
    const { ended, pending } = this.clients;
    // The user's `operationKind` can exempt an operation, such as a long poll, from needing a response. It
    // does not apply to an attempt with a route, which takes its kind from that route.
    const isExempt = ({ route, input }: Attempt): boolean =>
      route === undefined && this.kindOfInput(input) === null;
    const all = [...ended, ...pending].filter((each) => this.waiting.has(each.client) && !isExempt(each));
    // A pending attempt ends at Infinity.
    const wasOpenAfter = ({ endNs }: Attempt): boolean => endNs > fromNs;
    return [...groupBy(all, ({ client }) => client)]
      .map(([name, attempts]) => ({ name, attempts }))
      .filter(({ attempts }) => attempts.some(wasOpenAfter));
  }

  /**
   * Names the kind that a stuck client waits for: that of its attempts since `fromNs`, or else that of its
   * last attempt, which has hung since before then. Returns `several` if no one name fits.
   */
  private awaitedKindOf(attempts: readonly Attempt[], fromNs: number): string {
    const recent = attempts.filter(({ startNs }) => startNs >= fromNs);
    const awaited = recent.length > 0 ? recent : attempts.slice(-1);
    const [kind, ...otherKinds] = new Set(awaited.map((each) => this.kindOf(each)));
    if (!kind || otherKinds.length > 0) return 'several';
    return kind;
  }

  /**
   * Reports a violation of `workload/progress`, with each client's last error and the length of its wait.
   * `operation` is the kind for which all these clients wait, or `several`.
   */
  private reportClients(operation: string, stuck: readonly StuckClient[], waitedMs: number): void {
    const { world } = this;
    const hasEnded = ({ endNs }: Attempt): boolean => endNs < Infinity;
    const attemptsSinceResponse = ({ attempts }: StuckClient): Attempt[] => {
      const lastResponseAt = attempts.findLastIndex((each) => hasEnded(each) && wasAnswered(each));
      return attempts.slice(lastResponseAt + 1);
    };
    const unanswered = stuck.map(attemptsSinceResponse);
    const errors = unanswered.flatMap((own) => {
      const last = own.findLast(hasEnded);
      if (last?.outcome === undefined) return [];
      const { client, outcome: reason } = last;
      return msg('workload/last-error', 'The last error of {client}: {reason}', { client, reason });
    });
    const oldestOfEach = unanswered.map((own) => own[0]).filter((each) => each !== undefined);
    const waits = oldestOfEach.map(({ client, startNs }) =>
      msg('workload/waited', '{client} has waited for {seconds} s in all, since {time}.', {
        client,
        seconds: Math.floor((world.scheduler.nowNs - startNs) / nsPerSecond),
        time: formatShortTime(startNs),
      }),
    );
    world.report(
      progress,
      about('workload:noResponse').msg(
        'workload/no-response',
        'no operation of {clients} succeeded within {seconds} s after all faults had ended',
        { clients: stuck.map(({ name }) => name), seconds: waitedMs / 1000 },
      ),
      { details: [...errors, ...waits, ...this.goals.describeDeadline()], cause: { operation } },
    );
  }
}
