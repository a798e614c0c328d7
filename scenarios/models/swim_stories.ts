/**
 * Stories of membership by gossip. A witness asks every machine in turn whom it takes for alive, and writes down what has changed. From that it is
 * judged who learned of what, and when:
 *
 *     n3 answers nothing any more      from here on the time counts
 *     n1 says that it is dead          the first who knows
 *     n4 says that it is dead          the last one
 */
import type { Client } from '../../sim/run/clients.ts';
import type { Observed } from '../../sim/run/scenario.ts';
import type { PropertyReport } from '../../sim/trace/violation.ts';
import type { Script } from '../../sim/world/script.ts';
import type { Nemesis } from '../../sim/faults/nemesis.ts';
import { modelScenario, nodes, type ModelScenario } from './model_scenario.ts';
import { msg, type StructuredMessage } from '../../sim/base/message.ts';
import { Gossiper, suspicionMs, type View } from './swim.ts';

/** What the witness saw of one machine, until it writes down something else: its view, or null if nothing runs there. */
export interface Seen {
  readonly member: number;
  readonly view: View | null;
}

/** So exactly the times are known. */
const lookEveryMs = 200;
/** A machine's answer comes within this time, or the witness goes on to the next. */
const witnessTimeoutMs = 100;
/** When all faults have ended, all must agree within this time: a few full exchanges. */
const agreeMsMax = 180_000;

export function* witness(client: Client): Script {
  const seen = new Map<number, string>();
  for (;;) {
    let agree = true;
    for (const member of client.members) {
      const options = { timeoutMs: witnessTimeoutMs, judged: false };
      const answer = yield* client.ask(member, 'who is there?', options);
      // Nobody knows what a silent machine thinks: the last that was seen of it stays.
      if (answer.status === 'unknown') agree = false;
      if (answer.status === 'unknown') continue;
      const view = answer.status === 'ok' ? (answer.answer as View) : null;
      agree &&= view?.alive.length === client.members.length;
      const text = JSON.stringify(view);
      if (seen.get(member) !== text) client.note('seen', { member, view } satisfies Seen);
      seen.set(member, text);
    }
    if (client.over && agree) return;
    yield* client.sleep(lookEveryMs);
  }
}

// --- what is judged

/** From when to when a machine gave no answer, and who took it for dead when. */
export interface Absence {
  readonly member: number;
  readonly fromMs: number;
  toMs: number;
  /** Who learned of it, and after what time. */
  readonly learned: Map<number, number>;
}

export interface Findings {
  readonly absences: readonly Absence[];
  /** How often a machine took another for dead that answered. */
  readonly falseAlarms: number;
  readonly suspicions: number;
}

export function findings({ notes, healedNs }: Pick<Observed, 'notes' | 'healedNs'>): Findings {
  const absences: Absence[] = [];
  const gone = new Map<number, Absence>();
  const views = new Map<number, View>();
  let falseAlarms = 0;
  let suspicions = 0;
  const sees = (member: number, view: View, atMs: number): void => {
    const before = views.get(member);
    views.set(member, view);
    suspicions += view.suspect.filter((each) => before?.suspect.includes(each) !== true).length;
    for (const dead of view.dead) {
      if (before?.dead.includes(dead) === true) continue;
      const absence = gone.get(dead);
      if (absence === undefined) falseAlarms++;
      else absence.learned.set(member, atMs - absence.fromMs);
    }
  };
  for (const { ns, data } of notes.filter((note) => note.ns <= healedNs)) {
    const { member, view } = data as Seen;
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
  return { absences, falseAlarms, suspicions };
}

/** Everybody who was there all the time has learned of it by then: two rounds of probes would be the worst case, a few seconds are usual. */
function learnMsMax(machines: number): number {
  return 10_000 + suspicionMs(machines, 1);
}

const check = (
  id: string,
  guarantee: string,
  detail: StructuredMessage,
  sentences: readonly (readonly [sentence: StructuredMessage, atMs: number])[],
): PropertyReport => ({
  id,
  guarantee,
  detail,
  violations: sentences.map(([sentence, atMs]) => ({ ...sentence, atNs: atMs * 1e6 })),
});

function allLearn(observed: Observed): PropertyReport {
  const { absences } = findings(observed);
  const members = [...new Set(observed.notes.map(({ data }) => (data as Seen).member))];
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
            msg('swim/detection-late', '{other} did not learn within {bound} that {member} had ended', {
              other: `n${other}`,
              bound: seconds(boundMs),
              member: `n${member}`,
            }),
            fromMs,
          ] as const,
      );
  });
  const guarantee = 'Everybody learns of a machine’s end within a bounded time (SWIM paper, section 4.3).';
  return check('swim/completeness', guarantee, told(observed), late);
}

function nobodyIsBuried(observed: Observed): PropertyReport {
  const { falseAlarms } = findings(observed);
  const guarantee =
    'Who is only slow hears that it is suspected, and refutes in time (SWIM paper, section 4.2).';
  const found =
    falseAlarms === 0
      ? []
      : [
          [
            msg('swim/false-positive', '{times} times a machine was taken for dead that was not', {
              times: falseAlarms,
            }),
            0,
          ] as const,
        ];
  return check('swim/accuracy', guarantee, told(observed), found);
}

/** A cut can't be told from an end. */
function whoIsBuried(observed: Observed): PropertyReport {
  const { falseAlarms } = findings(observed);
  const guarantee = 'Nobody takes a machine for dead that runs.';
  const plain = { id: 'swim/accuracy', guarantee, detail: told(observed), violations: [] };
  if (falseAlarms === 0) return plain;
  return {
    ...plain,
    notGuaranteed: msg(
      'swim/unreachable-declared-dead',
      '{times} times a machine was taken for dead that only could not be reached',
      { times: falseAlarms },
    ),
  };
}

function allAgree({ woundDown, notes, healedNs }: Observed): PropertyReport {
  const last = new Map(notes.map(({ data }) => [(data as Seen).member, (data as Seen).view]));
  const differing = [...last].filter(([, view]) => view?.alive.length !== last.size);
  const words = differing.map(([member, view]) =>
    msg('swim/view', '{member} takes {alive} for alive', {
      member: `n${member}`,
      alive: view?.alive.join(', ') ?? 'nobody',
    }),
  );
  const guarantee = 'Some time after the last fault all machines know all others to be alive.';
  const found = woundDown
    ? []
    : [
        [
          msg('swim/views-differ', 'after {bound}: {views}', { bound: seconds(agreeMsMax), views: words }),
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

/** What a run shows beside its verdict. */
function told(observed: Observed): StructuredMessage {
  const { absences, falseAlarms, suspicions } = findings(observed);
  const times = absences.flatMap(({ learned }) => [...learned.values()]);
  const counts = msg('swim/counts', '{suspicions} suspicions, {falseAlarms} false alarms', {
    suspicions,
    falseAlarms,
  });
  if (times.length === 0) return counts;
  return msg('swim/detection-times', 'learned after {min} to {max}, {counts}', {
    min: seconds(Math.min(...times)),
    max: seconds(Math.max(...times)),
    counts,
  });
}

// --- the stories

const common = {
  machines: nodes((machine) => new Gossiper(machine), { count: 5, countMin: 3 }),
  // Several witnesses would each tell the same end.
  workload: (client) => (client.number === 1 ? witness(client) : client.sleep(0)),
  clients: 1,
  windDownMs: agreeMsMax,
} as const satisfies Partial<ModelScenario>;

const death = modelScenario({
  ...common,
  name: 'swim-death',
  description: 'Machines die, and stay away for a minute; the others find out, and tell each other.',
  durationMs: 80_000,
  *nemesis(story: Nemesis) {
    if (story.random.chance(1, 2)) story.links({ lossPer10k: 500 });
    for (;;) {
      yield* story.sleepBetween(5000, 10_000);
      yield* story.bounce(story.random.pick(story.members), 60_000);
    }
  },
  check: (observed) => [allLearn(observed), nobodyIsBuried(observed), allAgree(observed)],
  sometimes: [
    {
      goal: 'all learned of an end',
      when: (observed) => findings(observed).absences.some(({ learned }) => learned.size > 1),
    },
  ],
});

const slow = modelScenario({
  ...common,
  name: 'swim-slow',
  description: 'Machines stand still for seconds: they are suspected, hear of it, and refute.',
  durationMs: 60_000,
  *nemesis(story: Nemesis) {
    for (;;) {
      yield* story.sleepBetween(1000, 4000);
      const member = story.random.pick(story.members);
      story.pause(member);
      // Shorter than any suspicion lasts, so that there is time to hear of it and to answer.
      yield* story.sleepBetween(500, 2500);
      story.resume(member);
    }
  },
  check: (observed) => [nobodyIsBuried(observed), allAgree(observed)],
  sometimes: [
    { goal: 'a slow machine was suspected', when: (observed) => findings(observed).suspicions > 0 },
  ],
});

const split = modelScenario({
  ...common,
  name: 'swim-split',
  description:
    'The network falls in two, each half buries the other, and when it is whole again all find each other.',
  durationMs: 90_000,
  *nemesis(story: Nemesis) {
    yield* story.sleepBetween(5000, 10_000);
    story.split();
    yield* story.sleepBetween(20_000, 70_000);
    story.heal();
  },
  check: (observed) => [whoIsBuried(observed), allAgree(observed)],
  sometimes: [
    {
      goal: 'machines that live were taken for dead',
      when: (observed) => findings(observed).falseAlarms > 0,
    },
  ],
});

const anything = modelScenario({
  ...common,
  name: 'swim-anything',
  description: 'Machines crash, pause and lose each other; when that is over, all know all others again.',
  durationMs: 60_000,
  check: (observed) => [allAgree(observed)],
  sometimes: [],
});

export const swimStories: readonly ModelScenario[] = [death, slow, split, anything];
