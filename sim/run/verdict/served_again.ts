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
 */
import { nsPerMs, nsPerSecond } from '../../../core/limits.ts';
import { groupBy } from '../../base/group_by.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';
import { formatShortTime } from '../../faults/schedule.ts';
import { isServed } from '../../trace/served.ts';
import type { Property } from '../../trace/violation.ts';
import type { Scenario } from '../scenario/scenario.ts';
import { attemptsTelling, finestKindOf } from './operation_kinds.ts';
import type { Attempt } from '../workload/attempt.ts';
import type { ScriptClients } from '../workload/clients.ts';
import type { World } from '../world/world.ts';
import type { RecoveryGoal, RecoveryGoals } from '../recovery/goals.ts';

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
/** A correct server may keep responding with these for longer than any deadline: a rate limit, a quota. */
const limitStatuses = [429, 507];
/** The longest usual window of a rate limit. */
const restNs = 3600 * nsPerSecond;
const outcomeCharsMax = 160;

/** A kind of operation that must be served again. */
interface Obligation {
  readonly kind: string;
  /** The machine that must serve it, or 0 for any. */
  readonly server: number;
  /** In the order in which they ended. */
  readonly attempts: Attempt[];
  /** Set if it has missed its deadline with the status 429. */
  isLimited?: true;
}

const wasServed = ({ disposition }: Attempt): boolean => disposition !== 'pending' && isServed(disposition);
const hasFailed = (attempt: Attempt | undefined): boolean => attempt !== undefined && !wasServed(attempt);
const wasAnswered = ({ disposition }: Attempt): boolean => disposition !== 'unanswered';

/** Returns the last failures that can be retried. A write without a response may have taken effect. */
function retriesOf({ attempts }: Obligation): Attempt[] {
  return attempts
    .slice(attempts.findLastIndex(wasServed) + 1)
    .filter(
      (each) => each.repeat !== undefined && (wasAnswered(each) || Object(each.input).method === 'GET'),
    );
}

/** The checks of one run. Create it when the faults are healed. */
export class ServedAgain {
  private readonly world: World;
  private readonly goals: RecoveryGoals;
  private readonly clients: ScriptClients;
  private readonly firstFaultNs: number;
  private readonly kindOf: (attempt: Attempt) => string | null;
  private readonly obligations: readonly Obligation[];
  /** The kinds that have no obligation, because they were not served regularly. */
  private readonly irregular: Obligation[] = [];
  private readonly watched: ReturnType<RecoveryGoals['watch']>[] = [];
  /** The clients that have had no response since their goal was set. */
  private readonly waiting = new Set<string>();
  /** The number of operations that were served since the faults were healed. */
  private servedCount = 0;
  /** When the workload was held so that rate limits could expire, or Infinity. */
  private restedNs = Infinity;

  /** `firstFaultNs` is Infinity in a run without faults. */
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
    const nameOf = finestKindOf(
      clients.ended.map(({ input }) => input),
      operationKind,
      world,
    );
    this.kindOf = ({ route, input }) =>
      route === undefined ? nameOf(input) : route.isRepeatable() ? route.name : null;
    this.obligations = this.findObligations();
    const byKind = groupBy([...this.obligations, ...this.irregular], ({ kind }) => kind);
    clients.onEnd = (attempt) => {
      if (wasServed(attempt)) this.servedCount++;
      if (wasAnswered(attempt)) this.waiting.delete(attempt.client);
      for (const { server, attempts } of byKind.get(this.kindOf(attempt) ?? '') ?? [])
        if (server === 0 || server === attempt.server) attempts.push(attempt);
    };
    world.declare(progress);
    if (this.obligations.length > 0) world.declare(servesAgain);
    this.watchClients(clients.running);
    this.obligations.forEach((each, index) => this.watchKind(each, index));
  }

  /** Runs the world until the checks are decided. */
  settle(): void {
    this.goals.settle(this.watched);
  }

  /**
   * Checks again what has failed since it was served, as when a stale connection trips a breaker. A kind that
   * only got 429 has a rest first: a rate limit expires then, and a leak of permits does not.
   */
  settleRelapses(): void {
    const { world } = this;
    if (world.violations.length > 0) return;
    if (this.obligations.some(({ isLimited }) => isLimited)) {
      world.undecided.delete(servesAgain.id);
      this.restedNs = world.scheduler.nowNs;
      world.run((world.workloadHeldUntilNs = this.restedNs + restNs));
    }
    const { ended, running } = this.clients;
    const lastOf = (name: string) => ended.findLast(({ client }) => client === name);
    this.watchClients(running.filter((name) => lastOf(name)?.disposition === 'unanswered'));
    this.obligations
      .filter(({ attempts }) => hasFailed(attempts.at(-1)))
      .forEach((each, index) => this.watchKind(each, index));
    this.settle();
  }

  /**
   * Retries the requests that were failing when their script ended, and reports the kinds whose recovery the
   * run has still not shown. Call it after the scenario's checks, which must not see those retries. `resume`
   * lets the machines go on.
   */
  conclude(resume: () => void): void {
    const { world } = this;
    const isDecided = (): boolean => world.violations.length + world.undecided.size > 0;
    const failing = isDecided()
      ? []
      : this.obligations.filter((each) => retriesOf(each).length >= retriesMin);
    if (failing.length > 0) {
      resume();
      this.clients.start((client) => client.sleep(0), 'finalReads');
      failing.forEach((each, index) => this.watchKind(each, index, retriesOf(each)));
      this.settle();
    }
    if (this.firstFaultNs === Infinity || isDecided()) return;
    for (const { kind, server, attempts } of [...this.obligations, ...this.irregular]) {
      const own = attempts.filter(({ isScripted }) => isScripted);
      // Each client may do something once, such as logging in.
      if (server !== 0 || own.length <= new Set(own.map(({ client }) => client)).size) continue;
      const served = attempts.filter(wasServed);
      const lastSuccess = served.findLastIndex(({ disposition }) => disposition === 'succeeded');
      const warn = (warning: StructuredMessage): void => world.warn(warning, { kind: 'unchecked' });
      if (served.some(({ startNs }) => startNs >= world.healedNs)) {
        if (lastSuccess < 0 || served.length - lastSuccess <= attemptsTelling) continue;
        warn(
          msg(
            'workload/only-rejected',
            '`{kind}` succeeded at first, but was only rejected in the end, as with a 4xx status. If that is wrong, state its success in `eventually`.',
            { kind },
          ),
        );
      } else if (this.irregular.some((each) => each.kind === kind))
        warn(
          msg(
            'workload/irregular',
            'The recovery of `{kind}` was not checked, because it was not served regularly before the faults.',
            { kind },
          ),
        );
      else
        warn(
          msg(
            'workload/not-repeated',
            'The recovery of `{kind}` was not checked, because the workload did not keep trying it after the faults. Let the workload loop, or repeat it in `finalReads`.',
            { kind },
          ),
        );
    }
  }

  // --- Kinds of operation

  private findObligations(): Obligation[] {
    const { ended } = this.clients;
    const isEarly = ({ endNs }: Attempt): boolean => endNs < this.firstFaultNs;
    // The first fault can come before the first operation, and break the service for good.
    const hadNoChance = !ended.some((each) => wasServed(each) || (isEarly(each) && wasAnswered(each)));
    return [...groupBy(ended, this.kindOf)].flatMap(([kind, attempts]) => {
      const early = attempts.filter(isEarly);
      // Failures at the start are the boot. Those at the end are what is checked, unless it only works once.
      const [first, last] = [early.findIndex(wasServed), early.findLastIndex(wasServed)];
      const steady = first < 0 ? [] : early.slice(first, last > first ? last + 1 : undefined);
      const isRegular = attempts.some(wasServed) && 2 * steady.filter(wasServed).length >= steady.length;
      const isUsedUp =
        attempts[0].route?.mayUseUpQuota === true && !attempts.slice(early.length - 1).some(wasServed);
      if (isUsedUp || !(isRegular || hadNoChance)) {
        this.irregular.push({ kind, server: 0, attempts });
        return [];
      }
      const byServer = groupBy(early, ({ server }) => server || null);
      const spans = [...byServer.values()].map((own) => own.filter(wasServed));
      // There was a time at which the latest operation of every machine had been served.
      const allServedNs = Math.max(...spans.map(([earliest]) => earliest?.endNs ?? Infinity));
      const areReplicas =
        byServer.size > 1 &&
        [...byServer.values()].every((own) => !hasFailed(own.findLast(({ endNs }) => endNs <= allServedNs)));
      return [0, ...(areReplicas ? byServer.keys() : [])].map((server) => ({
        kind,
        server,
        attempts: attempts.filter((each) => server === 0 || each.server === server),
      }));
    });
  }

  /** `examples` are repeated in turn. By default only a generated request is, whenever the runner likes. */
  private watchKind(
    obligation: Obligation,
    index: number,
    examples = obligation.attempts.slice(-1).filter(({ route }) => route !== undefined),
  ): void {
    const { world, goals, clients } = this;
    const { kind, attempts } = obligation;
    const { nowNs: fromNs } = world.scheduler;
    const dueCount = this.servedCount + missedTurnsMax * this.spacingOf(attempts);
    const failures: Attempt[] = [];
    // A 404 for one key says little about the others. But generated requests may never succeed again.
    const hasSucceeded =
      examples.length === 0 && attempts.some(({ disposition }) => disposition === 'succeeded');
    let [seen, isDone, streak] = [attempts.length, false, [] as Attempt[]];
    const isMet = (): boolean => {
      for (; seen < attempts.length && !isDone; seen++) {
        const attempt = attempts[seen] as Attempt;
        if (hasFailed(attempt)) {
          failures.push(attempt);
          streak = [];
        } else if (attempt.startNs >= fromNs) {
          isDone =
            streak.push(attempt) >= attemptsTelling || !hasSucceeded || attempt.disposition === 'succeeded';
          const [{ startNs, endNs } = attempt] = streak;
          if (isDone) goals.record(kind, endNs - (failures.length > 0 ? world.healedNs : startNs));
        }
      }
      if (isDone || examples.length > 0) return isDone;
      const isDropped =
        clients.running.length === 0 || (failures.length === 0 && this.servedCount >= dueCount);
      return (isDone = isDropped && this.pendingOf(obligation) === undefined);
    };
    const repeat = (count: number, delayMs: number): void =>
      world.after(Math.ceil(Math.min(delayMs, goals.deadlineMs / repeatsMin) * nsPerMs), () => {
        if (isDone) return;
        examples[count % examples.length]?.repeat?.(obligation.server);
        repeat(count + 1, 2 * delayMs);
      });
    if (examples.length > 0) repeat(0, (index + 1) * firstRepeatMs);
    const awaitEvidence = (waitedMs: number): void => {
      const count = Math.max(1, failures.length);
      const isShown = (): boolean => {
        if (isMet() || this.waiting.has(failures.at(-1)?.client ?? '')) return (isDone = true);
        const pending = this.pendingOf(obligation);
        const isHung = pending !== undefined && world.scheduler.nowNs - pending.startNs >= waitedMs * nsPerMs;
        if (failures.length > count) this.reportKind(obligation, failures);
        else if (isHung && !this.waiting.has(pending.client))
          this.reportKind(obligation, [...failures, pending]);
        return (isDone = isHung || failures.length > count);
      };
      this.watch({ withinMs: goals.defaultMs, isMet: isShown, onMissed: () => (isDone = true) });
    };
    this.watch({ isMet, onMissed: awaitEvidence });
  }

  private watch(goal: RecoveryGoal): void {
    this.watched.push(this.goals.watch(goal));
  }

  /** Returns the mean number of operations from one of these to the next. */
  private spacingOf(attempts: readonly Attempt[]): number {
    const { ended } = this.clients;
    const span = ended.lastIndexOf(attempts.at(-1) as Attempt) - ended.indexOf(attempts[0] as Attempt);
    return span / Math.max(1, attempts.length - 1);
  }

  /** Returns its oldest operation that has not ended. */
  private pendingOf({ kind, server }: Obligation): Attempt | undefined {
    return [...this.clients.pending].find(
      (each) => (server === 0 || each.server === server) && this.kindOf(each) === kind,
    );
  }

  private reportKind(obligation: Obligation, failures: readonly Attempt[]): void {
    const { world, restedNs } = this;
    const { kind } = obligation;
    const {
      server,
      client,
      status = 0,
      outcome,
      event,
    } = failures.findLast(({ disposition }) => disposition === 'errored') ?? (failures.at(-1) as Attempt);
    const isLimit = status > 0 && failures.every((each) => limitStatuses.includes(each.status ?? status));
    const hasReopened = ({ isLimited, attempts }: Obligation): boolean =>
      isLimited === true && attempts.some((each) => each.startNs > restedNs && wasServed(each));
    const isLeak =
      obligation.isLimited === true && restedNs < Infinity && !this.obligations.some(hasReopened);
    if (isLimit && status === 429) obligation.isLimited = true;
    if (isLimit && !isLeak && !this.goals.hasUserLimit)
      return world.leaveUndecided(
        servesAgain,
        msg(
          'workload/limited',
          '`{kind}` still got the status {status} at the deadline. Either the service never recovers, or the workload has used up its limit: raise that for the test',
          { kind, status },
        ),
      );
    const machine = server === 0 ? client : world.nameOf(server);
    const line = world.logs.lines.findLast((each) => each.machine === machine && /^[^\s}]/.test(each.text));
    world.report(
      servesAgain,
      msg(
        'workload/not-served',
        '`{kind}` still failed on {machine} {seconds} s after all faults had ended: {outcome}',
        {
          kind,
          machine,
          seconds: Math.floor((world.scheduler.nowNs - world.healedNs) / nsPerSecond),
          outcome: outcome?.slice(0, outcomeCharsMax) ?? msg('workload/unanswered', 'no response'),
        },
      ),
      {
        cause: { operation: kind },
        evidence: [event],
        details: [
          msg('workload/attempts', '{count} attempts failed, and none succeeded.', {
            count: failures.length,
          }),
          ...(line === undefined
            ? []
            : [
                msg('scenario/log-line', 'at {atNs}  {machine}: {text}', {
                  atNs: line.atNs,
                  machine,
                  text: line.text.split('\n', 1)[0] ?? '',
                }),
              ]),
          ...this.goals.describeDeadline(),
        ],
      },
    );
  }

  // --- Clients

  private watchClients(names: readonly string[]): void {
    const { world, clients, waiting } = this;
    const { nowNs: fromNs } = world.scheduler;
    for (const name of names) waiting.add(name);
    const isMet = (): boolean => {
      for (const name of waiting) if (!clients.running.includes(name)) waiting.delete(name);
      return waiting.size === 0;
    };
    const onMissed = (waitedMs: number): void => {
      const all = [...clients.ended, ...clients.pending].filter(
        (each) => waiting.has(each.client) && (each.route !== undefined || this.kindOf(each) !== null),
      );
      const byClient = [...groupBy(all, ({ client }) => client).values()];
      // A client that only slept was not waiting for the system.
      const stuck = byClient.filter((own) => own.some(({ endNs }) => endNs > fromNs));
      // Clients that wait for different operations may have met different bugs.
      const awaitedIn = (own: readonly Attempt[]): string => {
        const since = own.filter(({ startNs }) => startNs >= fromNs);
        const [kind, ...others] = new Set((since.length > 0 ? since : own.slice(-1)).map(this.kindOf));
        return (others.length === 0 && kind) || 'several';
      };
      for (const name of waiting) if (!stuck.some(([{ client }]) => client === name)) waiting.delete(name);
      stuck.sort(([a], [b]) => names.indexOf(a.client) - names.indexOf(b.client));
      for (const [operation, group] of groupBy(stuck, awaitedIn))
        this.reportClients(operation, group, waitedMs);
    };
    this.watch({ isMet, onMissed });
  }

  /** `stuck` has the operations of each client. */
  private reportClients(
    operation: string,
    stuck: readonly [Attempt, ...Attempt[]][],
    waitedMs: number,
  ): void {
    const { world } = this;
    const unanswered = stuck.map((own) =>
      own.slice(own.findLastIndex((each) => each.endNs < Infinity && wasAnswered(each)) + 1),
    );
    const errors = unanswered.flatMap((own) => {
      const { client = '', outcome: reason } = own.findLast(({ endNs }) => endNs < Infinity) ?? {};
      return reason === undefined
        ? []
        : msg('workload/last-error', 'The last error of {client}: {reason}', { client, reason });
    });
    const waits = unanswered
      .flatMap((own) => own.slice(0, 1))
      .map(({ client, startNs }) =>
        msg('workload/waited', '{client} has waited for {seconds} s in all, since {time}.', {
          client,
          seconds: Math.floor((world.scheduler.nowNs - startNs) / nsPerSecond),
          time: formatShortTime(startNs),
        }),
      );
    world.report(
      progress,
      msg(
        'workload/no-response',
        'no operation of {clients} succeeded within {seconds} s after all faults had ended',
        {
          clients: stuck.map(([{ client }]) => client),
          seconds: waitedMs / 1000,
        },
      ),
      { details: [...errors, ...waits, ...this.goals.describeDeadline()], cause: { operation } },
    );
  }
}
