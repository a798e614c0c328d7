/**
 * Stories of membership by gossip. A witness asks every machine in turn whom it takes for alive, and writes down what has changed. From that it is
 * judged who learned of what, and when:
 *
 *     n3 answers nothing any more      from here on the time counts
 *     n1 says that it is dead          the first who knows
 *     n4 says that it is dead          the last one
 */
import { plural } from '../../sim/checkers/linearizability/report.ts';
import {
  type Client,
  type Observed,
  type ScenarioCheck,
  type Script,
  type Story,
  system,
  type SystemScenario,
} from '../../sim/runtimes/callback/api.ts';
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
  name: string,
  guarantee: string,
  detail: string,
  sentences: readonly (readonly [sentence: string, atMs: number])[],
): ScenarioCheck => ({
  name,
  guarantee,
  detail,
  violations: sentences.map(([sentence, atMs]) => ({ sentence, atNs: atMs * 1e6 })),
});

function allLearn(observed: Observed): ScenarioCheck {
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
          [`n${other} did not learn within ${seconds(boundMs)} that n${member} had ended`, fromMs] as const,
      );
  });
  const guarantee = 'Everybody learns of a machine’s end within a bounded time (SWIM paper, section 4.3).';
  return check('all learn of an end', guarantee, told(observed), late);
}

function nobodyIsBuried(observed: Observed): ScenarioCheck {
  const { falseAlarms } = findings(observed);
  const guarantee =
    'Who is only slow hears that it is suspected, and refutes in time (SWIM paper, section 4.2).';
  const found =
    falseAlarms === 0
      ? []
      : [[`${plural(falseAlarms, 'time')} a machine was taken for dead that was not`, 0] as const];
  return check('no false alarm', guarantee, told(observed), found);
}

/** A cut can't be told from an end. */
function whoIsBuried(observed: Observed): ScenarioCheck {
  const { falseAlarms } = findings(observed);
  const guarantee = 'Nobody takes a machine for dead that runs.';
  const plain = { name: 'no false alarm', guarantee, detail: told(observed), violations: [] };
  if (falseAlarms === 0) return plain;
  return {
    ...plain,
    notPromised: `${plural(falseAlarms, 'time')} a machine was taken for dead that only could not be reached`,
  };
}

function allAgree({ woundDown, notes, healedNs }: Observed): ScenarioCheck {
  const last = new Map(notes.map(({ data }) => [(data as Seen).member, (data as Seen).view]));
  const differing = [...last].filter(([, view]) => view?.alive.length !== last.size);
  const words = differing.map(
    ([member, view]) => `n${member} takes ${view?.alive.join(', ') ?? 'nobody'} for alive`,
  );
  const guarantee = 'Some time after the last fault all machines know all others to be alive.';
  const found = woundDown
    ? []
    : [[`after ${seconds(agreeMsMax)}: ${words.join('; ')}`, healedNs / 1e6] as const];
  return check('all agree in the end', guarantee, plural(last.size, 'machine'), found);
}

const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;

/** What a run shows beside its verdict. */
function told(observed: Observed): string {
  const { absences, falseAlarms, suspicions } = findings(observed);
  const times = absences.flatMap(({ learned }) => [...learned.values()]);
  const learned =
    times.length === 0
      ? ''
      : `learned after ${seconds(Math.min(...times))} to ${seconds(Math.max(...times))}, `;
  return `${learned}${plural(suspicions, 'suspicion')}, ${plural(falseAlarms, 'false alarm')}`;
}

// --- the stories

const common = {
  program: (machine) => new Gossiper(machine),
  // Several witnesses would each tell the same end.
  workload: (client) => (client.number === 1 ? witness(client) : client.sleep(0)),
  clients: 1,
  members: 5,
  membersMin: 3,
  windDownMs: agreeMsMax,
} as const satisfies Partial<SystemScenario>;

const death = system({
  ...common,
  name: 'swim-death',
  sentence: 'Machines die, and stay away for a minute; the others find out, and tell each other.',
  durationMs: 80_000,
  *nemesis(story: Story) {
    if (story.random.chance(1, 2)) story.links({ lossPer10k: 500 });
    for (;;) {
      yield* story.sleepBetween(5000, 10_000);
      yield* story.bounce(story.random.pick(story.members), 60_000);
    }
  },
  judge: (observed) => [allLearn(observed), nobodyIsBuried(observed), allAgree(observed)],
  sometimes: [
    {
      goal: 'all learned of an end',
      when: (_, observed) => findings(observed).absences.some(({ learned }) => learned.size > 1),
    },
  ],
});

const slow = system({
  ...common,
  name: 'swim-slow',
  sentence: 'Machines stand still for seconds: they are suspected, hear of it, and refute.',
  durationMs: 60_000,
  *nemesis(story: Story) {
    for (;;) {
      yield* story.sleepBetween(1000, 4000);
      const member = story.random.pick(story.members);
      story.pause(member);
      // Shorter than any suspicion lasts, so that there is time to hear of it and to answer.
      yield* story.sleepBetween(500, 2500);
      story.resume(member);
    }
  },
  judge: (observed) => [nobodyIsBuried(observed), allAgree(observed)],
  sometimes: [
    { goal: 'a slow machine was suspected', when: (_, observed) => findings(observed).suspicions > 0 },
  ],
});

const split = system({
  ...common,
  name: 'swim-split',
  sentence:
    'The network falls in two, each half buries the other, and when it is whole again all find each other.',
  durationMs: 90_000,
  *nemesis(story: Story) {
    yield* story.sleepBetween(5000, 10_000);
    story.split();
    yield* story.sleepBetween(20_000, 70_000);
    story.heal();
  },
  judge: (observed) => [whoIsBuried(observed), allAgree(observed)],
  sometimes: [
    {
      goal: 'machines that live were taken for dead',
      when: (_, observed) => findings(observed).falseAlarms > 0,
    },
  ],
});

const anything = system({
  ...common,
  name: 'swim-anything',
  sentence: 'Machines crash, pause and lose each other; when that is over, all know all others again.',
  durationMs: 60_000,
  judge: (observed) => [allAgree(observed)],
  sometimes: [],
});

export const swimStories: readonly SystemScenario[] = [death, slow, split, anything];
