/**
 * Gossip membership scenarios. An observer client polls every machine for its membership view and records
 * each change. The checks derive detection times from those records:
 *
 *     n3 is found to be down       the clock starts
 *     n1 reports n3 as dead        first detection
 *     n4 reports n3 as dead        last detection
 */
import type { Client } from '../../sim/run/workload/clients.ts';
import type { WorkloadRecord } from '../../sim/run/scenario/scenario.ts';
import type { PropertyReport } from '../../sim/trace/violation.ts';
import type { Script } from '../../sim/world/script.ts';
import type { Nemesis } from '../../sim/faults/nemesis.ts';
import { modelScenario, nodes, type ModelScenario } from './model_scenario.ts';
import { msg, type StructuredMessage } from '../../sim/base/message.ts';
import { Gossiper, suspicionMs, type MembershipView } from './swim.ts';
import { atEnd } from '../workloads/goals.ts';
import { clientLogs, type RunLogs } from '../workloads/client_logs.ts';
import { about } from '../../sim/trace/subject.ts';

/**
 * A machine's membership view, valid until the next record for that machine. `view` is null if the machine is
 * down.
 */
export interface ViewRecord {
  readonly member: number;
  readonly view: MembershipView | null;
}

/** The pause between two rounds of polling, which limits the precision of the measured detection times. */
const pollIntervalMs = 200;
/** How long the observer waits for one machine before it polls the next. */
const pollTimeoutMs = 100;
/** Once faults stop, all views must converge within this time, which allows a few full state exchanges. */
const agreeMsMax = 180_000;

const viewsOf = (observed: RunLogs) => clientLogs<ViewRecord>(observed, 'seen');

export function* observeViews(client: Client): Script {
  const seen = new Map<number, string>();
  for (;;) {
    let agree = true;
    for (const member of client.members) {
      const options = { timeoutMs: pollTimeoutMs, inHistory: false };
      const outcome = yield* client.request(member, 'who is there?', options);
      // After a timeout the machine's view is unknown, so keep the last one.
      if (outcome.status === 'unknown') agree = false;
      if (outcome.status === 'unknown') continue;
      const view = outcome.status === 'ok' ? (outcome.response as MembershipView) : null;
      agree &&= view?.alive.length === client.members.length;
      const text = JSON.stringify(view);
      if (seen.get(member) !== text) client.log('seen', { member, view } satisfies ViewRecord);
      seen.set(member, text);
    }
    if (client.over && agree) return;
    yield* client.sleep(pollIntervalMs);
  }
}

// --- checks

/** A period during which a machine was down, and when the others detected it. */
export interface Absence {
  readonly member: number;
  readonly fromMs: number;
  toMs: number;
  /** For each machine that detected the failure, how many ms after `fromMs` it did so. */
  readonly learned: Map<number, number>;
}

export interface DetectionStats {
  readonly absences: readonly Absence[];
  /** How often a running machine was declared dead. */
  readonly falsePositives: number;
  readonly suspicions: number;
}

export function computeDetectionStats(observed: Pick<WorkloadRecord, 'logs' | 'healedNs'>): DetectionStats {
  const { healedNs } = observed;
  const absences: Absence[] = [];
  const gone = new Map<number, Absence>();
  const views = new Map<number, MembershipView>();
  let falsePositives = 0;
  let suspicions = 0;
  const sees = (member: number, view: MembershipView, atMs: number): void => {
    const before = views.get(member);
    views.set(member, view);
    suspicions += view.suspect.filter((each) => before?.suspect.includes(each) !== true).length;
    for (const dead of view.dead) {
      if (before?.dead.includes(dead) === true) continue;
      const absence = gone.get(dead);
      if (absence === undefined) falsePositives++;
      else absence.learned.set(member, atMs - absence.fromMs);
    }
  };
  for (const { ns, data } of viewsOf(observed).filter((each) => each.ns <= healedNs)) {
    const { member, view } = data;
    const atMs = ns / 1e6;
    const absence = gone.get(member);
    if (absence !== undefined) absence.toMs = atMs;
    gone.delete(member);
    if (view !== null) sees(member, view, atMs);
    else if (views.delete(member)) {
      const begins = { member, fromMs: atMs, toMs: healedNs / 1e6, learned: new Map<number, number>() };
      gone.set(member, begins);
      absences.push(begins);
    }
  }
  return { absences, falsePositives, suspicions };
}

/**
 * Returns the time within which every running machine must detect a failure. The worst case is two passes
 * through the probe list, and a few seconds are typical.
 */
function learnMsMax(machines: number): number {
  return 10_000 + suspicionMs(machines, 1);
}

const check = (
  id: string,
  guarantee: string,
  detail: StructuredMessage,
  messages: readonly (readonly [message: StructuredMessage, atMs: number])[],
): PropertyReport => ({
  id,
  guarantee,
  detail,
  violations: messages.map(([message, atMs]) => ({ ...message, atNs: atMs * 1e6 })),
});

function checkCompleteness(observed: WorkloadRecord): PropertyReport {
  const { absences } = computeDetectionStats(observed);
  const members = [...new Set(viewsOf(observed).map(({ data }) => data.member))];
  const boundMs = learnMsMax(members.length);
  const long = absences.filter(({ fromMs, toMs }) => toMs - fromMs > boundMs);
  const late = long.flatMap(({ member, fromMs, toMs, learned }) => {
    const wasThere = (other: number): boolean =>
      !absences.some((each) => each.member === other && each.fromMs < toMs && each.toMs > fromMs);
    return members
      .filter((other) => wasThere(other) && (learned.get(other) ?? Infinity) > boundMs)
      .map(
        (other) =>
          [
            msg('swim/detection-late', '{other} did not detect the failure of {member} within {bound}', {
              other: `n${other}`,
              bound: seconds(boundMs),
              member: `n${member}`,
            }),
            fromMs,
          ] as const,
      );
  });
  const guarantee = 'Every machine detects a failure within a bounded time (SWIM paper, section 4.3).';
  return check('swim/completeness', guarantee, describeDetection(observed), late);
}

function checkAccuracy(observed: WorkloadRecord): PropertyReport {
  const { falsePositives } = computeDetectionStats(observed);
  const guarantee =
    'A machine that is only slow learns that it is suspected, and refutes in time (SWIM paper, section 4.2).';
  const found =
    falsePositives === 0
      ? []
      : [
          [
            about('swim:falsePositive').msg(
              'swim/false-positive',
              'a running machine was declared dead {times} times',
              {
                times: falsePositives,
              },
            ),
            0,
          ] as const,
        ];
  return check('swim/accuracy', guarantee, describeDetection(observed), found);
}

/** Reports false positives without failing, because a partition is indistinguishable from a crash. */
function reportFalsePositives(observed: WorkloadRecord): PropertyReport {
  const { falsePositives } = computeDetectionStats(observed);
  const guarantee = 'No running machine is declared dead.';
  const plain = { id: 'swim/accuracy', guarantee, detail: describeDetection(observed), violations: [] };
  if (falsePositives === 0) return plain;
  return {
    ...plain,
    notGuaranteed: msg(
      'swim/unreachable-declared-dead',
      'a running but unreachable machine was declared dead {times} times',
      { times: falsePositives },
    ),
  };
}

function checkConvergence(observed: WorkloadRecord): PropertyReport {
  const { woundDown, healedNs } = observed;
  const last = new Map(viewsOf(observed).map(({ data }) => [data.member, data.view]));
  const differing = [...last].filter(([, view]) => view?.alive.length !== last.size);
  const descriptions = differing.map(([member, view]) =>
    msg('swim/view', '{member} considers {alive} alive', {
      member: `n${member}`,
      alive: view?.alive.join(', ') ?? 'no machine',
    }),
  );
  const guarantee = 'Within a bounded time after the last fault, every machine considers all others alive.';
  const found = woundDown
    ? []
    : [
        [
          msg('swim/views-differ', 'after {bound}: {views}', {
            bound: seconds(agreeMsMax),
            views: descriptions,
          }),
          healedNs / 1e6,
        ] as const,
      ];
  return check(
    'swim/convergence',
    guarantee,
    msg('check/machines', '{count} machines', { count: last.size }),
    found,
  );
}

const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;

/** Summarizes detection times, suspicions and false positives. */
function describeDetection(observed: WorkloadRecord): StructuredMessage {
  const { absences, falsePositives, suspicions } = computeDetectionStats(observed);
  const times = absences.flatMap(({ learned }) => [...learned.values()]);
  const counts = msg('swim/counts', '{suspicions} suspicions, {falsePositives} false positives', {
    suspicions,
    falsePositives,
  });
  if (times.length === 0) return counts;
  return msg('swim/detection-times', 'detected after {min} to {max}, {counts}', {
    min: seconds(Math.min(...times)),
    max: seconds(Math.max(...times)),
    counts,
  });
}

// --- scenarios

const common = {
  machines: nodes((machine) => new Gossiper(machine), { count: 5, countMin: 3 }),
  // Use one observer, because several would record each failure more than once.
  workload: (client) => (client.number === 1 ? observeViews(client) : client.sleep(0)),
  clients: 1,
  windDownMs: agreeMsMax,
} as const satisfies Partial<ModelScenario>;

const death = modelScenario({
  ...common,
  name: 'swim-death',
  description: 'Machines crash and stay down for a minute. The others detect the failure and gossip it.',
  durationMs: 80_000,
  *nemesis(nemesis: Nemesis) {
    if (nemesis.random.chance(1, 2)) nemesis.links({ lossPer10k: 500 });
    for (;;) {
      yield* nemesis.sleepBetween(5000, 10_000);
      yield* nemesis.bounce(nemesis.random.pick(nemesis.members), 60_000);
    }
  },
  check: (observed) => [checkCompleteness(observed), checkAccuracy(observed), checkConvergence(observed)],
  sometimes: {
    'several machines detected a failure': atEnd((observed) =>
      computeDetectionStats(observed).absences.some(({ learned }) => learned.size > 1),
    ),
  },
});

const slow = modelScenario({
  ...common,
  name: 'swim-slow',
  description: 'Machines are paused for a few seconds. They are suspected, and refute the suspicion.',
  durationMs: 60_000,
  *nemesis(nemesis: Nemesis) {
    for (;;) {
      yield* nemesis.sleepBetween(1000, 4000);
      const member = nemesis.random.pick(nemesis.members);
      nemesis.pause(member);
      // Shorter than the minimum suspicion timeout, so the machine has time to refute.
      yield* nemesis.sleepBetween(500, 2500);
      nemesis.resume(member);
    }
  },
  check: (observed) => [checkAccuracy(observed), checkConvergence(observed)],
  sometimes: {
    'a slow machine was suspected': atEnd((observed) => computeDetectionStats(observed).suspicions > 0),
  },
});

const split = modelScenario({
  ...common,
  name: 'swim-split',
  description:
    'The network is partitioned in two, and each side declares the other dead. After it heals, the sides merge.',
  durationMs: 90_000,
  *nemesis(nemesis: Nemesis) {
    yield* nemesis.sleepBetween(5000, 10_000);
    nemesis.split();
    yield* nemesis.sleepBetween(20_000, 70_000);
    nemesis.heal();
  },
  check: (observed) => [reportFalsePositives(observed), checkConvergence(observed)],
  sometimes: {
    'running machines were declared dead': atEnd(
      (observed) => computeDetectionStats(observed).falsePositives > 0,
    ),
  },
});

const anything = modelScenario({
  ...common,
  name: 'swim-anything',
  description: 'Machines crash, pause and are partitioned. Once faults stop, all views must converge.',
  durationMs: 60_000,
  check: (observed) => [checkConvergence(observed)],
  sometimes: {},
});

export const swimScenarios: readonly ModelScenario[] = [death, slow, split, anything];
