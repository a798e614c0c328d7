/**
 * Six lessons for readers with no knowledge of Raft. Each step introduces one idea, and the animation of the
 * cluster shows only the concepts taught so far.
 *
 * A technical term is marked with *asterisks* where it is defined, and is not used earlier. Each step has an
 * assertion, which checks that the run really behaves as the text says.
 */
import type { LaneId } from '../../sim/base/lane.ts';
import { plainCall } from '../drawing/ring_clients.ts';
import { Status } from '../model/operations.ts';
import type { RunModel } from '../model/run_model.ts';
import { t } from '../model/text.ts';
import { valueAt } from '../model/views.ts';
import { clusterSize } from './experiments/cluster_size.ts';
import {
  arg,
  becomes,
  begins,
  count,
  delivered,
  injected,
  event,
  type EventFinder,
  itsReturn,
  laneOf,
  leaderAt,
  type Lesson,
  nameOf,
  nsOf,
  onItsLane,
  operationOf,
  sent,
  stateOf,
  thereafter,
  laneNameAt,
  isolated,
} from './lesson.ts';

// --- Helpers that look up facts in a lesson's run

const camera = { beforeMs: 300, afterMs: 100 };
const requests = (call: string): EventFinder => begins((operation) => plainCall(operation) === call);
const crash = event('crash');

/** Returns the machines whose copy of the key x equals `value` right after the event `at`. */
function holders(run: RunModel, at: number, value: number): number[] {
  return run.members.map(({ id }) => id).filter((id) => valueAt(run, id, 'x', at) === String(value));
}

/**
 * Finds the next apply event after which exactly `machines` machines have `value` as their copy of the key x.
 */
function copied(value: number, machines: number): EventFinder {
  return event('apply', (run, at) => holders(run, at, value).length === machines);
}

/**
 * Returns a finder that starts at an operation's invocation. It yields whichever comes later: that
 * operation's return, or the event that `find` finds.
 */
function returnedAnd(find: EventFinder): EventFinder {
  return (run, at) => (find(run, at) < 0 ? -1 : Math.max(itsReturn(run, at), find(run, at)));
}

/** Returns the machine that an operation's request was sent to. */
function requestTarget(run: RunModel, invoke: number): number {
  return arg(run, event('requestSend')(run, invoke), 'requestSend', 'to');
}

/** Returns the minority side of the run's partition. */
function minority(run: RunModel): readonly number[] {
  return (
    JSON.parse(run.trace.text(injected('partition')(run, -1), 0)) as { readonly from: readonly number[] }
  ).from;
}

const names = (run: RunModel, lanes: readonly LaneId[]): string =>
  lanes.map((lane) => nameOf(run, lane)).reduce((before, name) => t`${before} and ${name}`);
const alive = (run: RunModel, at: number): number =>
  run.members.filter(({ id }) => stateOf(run, id, at).status !== 'down').length;
const termOf = (run: RunModel, lane: LaneId, at: number): number => stateOf(run, lane, at).term ?? 0;
const succeeded = (run: RunModel, at: number): boolean => operationOf(run, at)?.status === Status.ok;

// --- Lesson: why machines must agree

const agree: Lesson = {
  id: 'agree',
  title: 'Why agree at all?',
  summary: 'Three machines keep one number. What can go wrong?',
  plain: 'copies',
  runs: [{ name: 'agree', scenario: 'lesson-agree', seed: '1' }],
  steps: [
    {
      title: 'One number',
      waits: 'a number to be stored',
      when: requests('put x = 1'),
      camera,
      text: 'The circles n1, n2 and n3 are computers, or *machines*. They keep one number, x. The box c1 is a *client*: it uses them. It asks one machine to store, or *put*, x = 1.',
      question: {
        prompt: 'Which machines will have it?',
        choices: ['Only the one asked', 'All three', 'Any two of them'],
        right: 1,
      },
      reveal: copied(1, 3),
      outcome: 'All three machines have x = 1',
      answer: 'The arrows are *messages*: they carry x to all three. Each now has its own *copy*.',
      assert: {
        claim: 'No machine had the number before. All three have it now.',
        holds: ({ run, at, shown }) =>
          run.members.length === 3 && holders(run, at, 1).length === 0 && holders(run, shown, 1).length === 3,
      },
    },
    {
      title: 'A machine is cut off',
      waits: 'the next number',
      when: requests('put x = 2'),
      camera: { ...camera, beforeMs: 500 },
      text: ({ run }) =>
        t`The *network* (the lines) breaks: ${names(run, minority(run))} is cut off from the others. Now c1 puts x = 2.`,
      question: {
        prompt: ({ run }) => t`What will the copy on ${nameOf(run, isolated(run))} be?`,
        choices: ['x = 1', 'x = 2', 'It forgets x'],
        right: 0,
      },
      reveal: returnedAnd(copied(2, 2)),
      outcome: ({ run }) => t`${nameOf(run, isolated(run))} still has x = 1`,
      answer: ({ run }) =>
        t`Two copies are now 2, and c1 receives the reply “done”. But ${nameOf(run, isolated(run))} still has 1.`,
      assert: {
        claim: 'The client got “done”. Two machines have 2, and the one that is cut off has 1.',
        holds: ({ run, at, shown }) =>
          succeeded(run, at) &&
          holders(run, shown, 2).length === 2 &&
          holders(run, shown, 1).join() === minority(run).join(),
      },
    },
    {
      title: 'A second client',
      waits: 'a second client',
      when: requests('get x, quickly'),
      camera,
      text: ({ run }) =>
        t`c2 asks ${nameOf(run, isolated(run))}: *get* x, quickly. That means: “return your copy of x, without checking with the others”.`,
      question: { prompt: 'What does c2 receive?', choices: ['x = 2', 'x = 1', 'No reply'], right: 1 },
      reveal: itsReturn,
      answer: 'c1 has stored 2, but c2 receives 1. If x counts free seats on a plane, that is a problem.',
      assert: {
        claim: 'c2 asked the machine that is cut off, and received 1 after 2 was stored.',
        holds: ({ run, at }) =>
          laneNameAt(run, at) === 'c2' &&
          requestTarget(run, at) === isolated(run) &&
          operationOf(run, at)?.response['value'] === '1' &&
          holders(run, at, 2).length === 2,
      },
    },
    {
      title: 'A careful question',
      waits: 'c2 to ask again',
      when: requests('get x'),
      camera,
      text: ({ run }) =>
        t`c2 asks again, but not quickly. This time ${nameOf(run, isolated(run))} must check with the others first.`,
      question: { prompt: 'What does c2 receive now?', choices: ['x = 2', 'x = 1', 'No reply'], right: 2 },
      reveal: itsReturn,
      answer: 'The check cannot cross the wall, so c2 receives no number. That is better than a wrong one.',
      assert: {
        claim: 'c2 asked the machine that is cut off, and received no number.',
        holds: ({ run, at }) => requestTarget(run, at) === isolated(run) && !succeeded(run, at),
      },
    },
  ],
  end: 'Copies can differ. So machines must *agree*: a client receives the newest number, or nothing.',
};

// --- Lesson: one machine dies

const oneDies: Lesson = {
  id: 'one-dies',
  title: 'One machine dies',
  summary: 'How three machines keep working when one of them stops.',
  plain: 'copies',
  runs: [{ name: 'with three machines', scenario: 'lesson-one-dies', seed: '1' }],
  steps: [
    {
      title: 'One of three',
      waits: 'one of three to stop',
      when: requests('put x = 2'),
      camera: { ...camera, beforeMs: 500 },
      text: ({ run }) =>
        t`${laneNameAt(run, crash(run, -1))} *dies*: it stops, as when the power fails. c1 puts x = 2.`,
      question: {
        prompt: 'What happens?',
        choices: ['The others wait for it', 'The other two store it', 'The other two refuse it'],
        right: 1,
      },
      reveal: returnedAnd(copied(2, 2)),
      outcome: 'Two machines have x = 2',
      answer: 'Two of three are enough: c1 receives “done”.',
      assert: {
        claim: 'All three had 1. With one of them dead, two stored 2 and c1 received “done”.',
        holds: ({ run, at, shown }) =>
          holders(run, at, 1).length === 3 &&
          [at, shown].every((each) => alive(run, each) === 2) &&
          holders(run, shown, 2).length === 2 &&
          succeeded(run, at),
      },
    },
    {
      title: 'It comes back',
      waits: 'the machine to start again',
      // Wait for the first fsync after the boot, because at the boot event itself the animation still shows
      // the machine as down.
      when: thereafter(event('boot'), onItsLane(event('syncDone'))),
      camera,
      text: ({ run, at }) => t`${laneNameAt(run, at)} starts again with its old copy, x = 1.`,
      question: {
        prompt: 'What will the copies be?',
        choices: ['All are 1', 'All are 2', 'They still differ'],
        right: 1,
      },
      reveal: copied(2, 3),
      outcome: 'All three machines have x = 2',
      answer: ({ run, at }) => t`${laneNameAt(run, at)} receives the change that it missed.`,
      assert: {
        claim: 'It came back with 1. Now all three have 2, and no client asked for anything.',
        holds: ({ run, at, shown }) =>
          holders(run, at, 1).includes(laneOf(run, at)) &&
          holders(run, shown, 2).length === 3 &&
          count(run, event('invoke'), at, shown) === 0,
      },
    },
  ],
  end: 'With three machines, one may die.',
};

// --- Lesson: what a leader is

const leader: Lesson = {
  id: 'leader',
  title: 'A leader',
  summary: 'One machine decides what comes first. Which one?',
  plain: 'leaders',
  runs: [{ name: 'leader', scenario: 'lesson-leader', seed: '1' }],
  steps: [
    {
      title: 'Which machine decides?',
      waits: 'the first timer to expire',
      when: becomes('candidate'),
      camera: { ...camera, beforeMs: 1000 },
      text: ({ run, at }) =>
        t`One machine decides the order of changes: the *leader*. The others are *followers*. To find a leader, each starts a *timer* of random length (the arc). The timer of ${laneNameAt(run, at)} ends first: it becomes a *candidate*, with its own *vote*.`,
      question: {
        prompt: 'How does it become the leader?',
        choices: ['Being first is enough', 'It asks the others', 'A client chooses it'],
        right: 1,
      },
      reveal: becomes('leader'),
      answer: ({ run, at }) =>
        t`It asks for more votes: this is an *election*. With two of three, including its own, ${laneNameAt(run, at)} becomes the leader.`,
      assert: {
        claim: 'There was no leader before. The first candidate won after one vote from another machine.',
        holds: ({ run, at, shown }) =>
          leaderAt(run, at) === 0 &&
          laneOf(run, shown) === laneOf(run, at) &&
          count(run, delivered('MsgVoteResp'), at, shown) === 1,
      },
    },
    {
      title: 'The leader dies',
      waits: 'the leader to die',
      when: crash,
      camera: { ...camera, beforeMs: 700 },
      text: ({ run, at }) =>
        t`The leader keeps sending “I am here”. Each such *heartbeat* (small and grey) restarts the timers. Now ${laneNameAt(run, at)}, the leader, dies.`,
      question: {
        prompt: 'How do the followers find out?',
        choices: ['It says goodbye', 'A timer ends', 'A client notifies them'],
        right: 1,
      },
      reveal: becomes('leader'),
      answer: ({ run, shown }) =>
        t`No heartbeat arrives, so a timer ends. ${laneNameAt(run, shown)} wins a new election.`,
      assert: {
        claim:
          'In its last second the leader sent ten heartbeats to each follower. Then the first candidate won.',
        holds: ({ run, at, shown }) =>
          leaderAt(run, at - 2) === laneOf(run, at) &&
          count(
            run,
            sent('MsgHeartbeat', (_, each) => nsOf(run, each) > nsOf(run, at) - 1e9),
            -1,
            shown,
          ) === 20 &&
          laneOf(run, becomes('candidate')(run, at)) === laneOf(run, shown),
      },
    },
  ],
  end: 'When a leader is silent, the others choose a new one.',
};

// --- Lesson: what a term is

const term: Lesson = {
  id: 'term',
  title: 'A term',
  summary: 'Two machines each act as the leader. A number decides which one is right.',
  plain: 'terms',
  runs: [{ name: 'term', scenario: 'lesson-term', seed: '1' }],
  steps: [
    {
      title: 'Elections are counted',
      waits: 'the leader to pause',
      when: event('pause'),
      camera: { ...camera, beforeMs: 600 },
      text: ({ run, at }) =>
        t`Each election has a number: its *term*. ${laneNameAt(run, at)} leads in term 2. Now it is cut off and *paused*, like a closed laptop.`,
      question: {
        prompt: 'Which term will the next leader have?',
        choices: ['Term 1', 'Term 2', 'Term 3'],
        right: 2,
      },
      reveal: becomes('leader'),
      answer: ({ run, at, shown }) =>
        t`A candidate adds one to the term: ${laneNameAt(run, shown)} leads in term 3. ${laneNameAt(run, at)} does not know this.`,
      assert: {
        claim: 'The paused leader is still in term 2. Another machine leads in term 3.',
        holds: ({ run, at, shown }) =>
          leaderAt(run, at) === laneOf(run, at) &&
          isolated(run) === laneOf(run, at) &&
          arg(run, becomes('candidate')(run, -1), 'role', 'term') === 2 &&
          termOf(run, laneOf(run, at), shown) === 2 &&
          arg(run, shown, 'role', 'term') === 3,
      },
    },
    {
      title: 'Two leaders?',
      waits: 'the old leader to resume',
      when: injected('heal'),
      camera: { ...camera, beforeMs: 500 },
      text: ({ run, at }) =>
        t`${nameOf(run, isolated(run))} is back, and believes that it still leads. But ${nameOf(run, leaderAt(run, at))} leads, too.`,
      question: {
        prompt: 'Which one stops leading?',
        choices: [
          ({ run }) => t`${nameOf(run, isolated(run))} (term 2)`,
          ({ run, at }) => t`${nameOf(run, leaderAt(run, at))} (term 3)`,
          'Both',
        ],
        right: 0,
      },
      reveal: becomes('follower'),
      answer: ({ run, shown }) =>
        t`${laneNameAt(run, shown)} sees term 3 in a message, and becomes a follower.`,
      assert: {
        claim:
          'Two machines acted as the leader. The one from term 2 is now a follower in term 3, and the other still leads.',
        holds: ({ run, at, shown }) =>
          run.members.filter(({ id }) => stateOf(run, id, at).role === 'leader').length === 2 &&
          laneOf(run, shown) === isolated(run) &&
          termOf(run, isolated(run), at) === 2 &&
          arg(run, shown, 'role', 'term') === 3 &&
          leaderAt(run, shown) === leaderAt(run, at),
      },
    },
  ],
  end: 'A leader that sees a higher term becomes a follower.',
};

// --- Lesson: what a majority is

const majority: Lesson = {
  id: 'majority',
  experiment: clusterSize,
  title: 'A majority',
  summary: 'How many machines are enough, and why two groups can never both accept changes.',
  plain: 'terms',
  runs: [{ name: 'majority', scenario: 'lesson-majority', seed: '1' }],
  steps: [
    {
      title: 'Five machines',
      waits: 'two machines to die',
      when: requests('put x = 1'),
      camera: { ...camera, beforeMs: 500 },
      text: 'Now there are five machines, and two die. c1 puts x = 1.',
      question: {
        prompt: 'Will c1 receive “done”?',
        choices: ['Yes: three are enough', 'No: four are needed', 'No: all five are needed'],
        right: 0,
      },
      reveal: returnedAnd(copied(1, 3)),
      answer:
        'A change counts only when more than half of all machines have it. That is a *majority*: two of three, or three of five.',
      assert: {
        claim: 'Three of five machines were alive. They stored it, and c1 received “done”.',
        holds: ({ run, at, shown }) =>
          run.members.length === 5 &&
          alive(run, shown) === 3 &&
          requestTarget(run, at) === leaderAt(run, at) &&
          holders(run, shown, 1).length === 3 &&
          succeeded(run, at),
      },
    },
    {
      title: 'Two here, three there',
      waits: 'the network to break',
      when: requests('put x = 2'),
      camera,
      text: ({ run, at }) =>
        t`The network breaks: ${names(run, minority(run))} are cut off. c1 asks ${nameOf(run, requestTarget(run, at))}, the leader: put x = 2.`,
      question: {
        prompt: 'Will c1 receive “done”?',
        choices: ['Yes: the leader decides', 'Yes: two machines have it', 'No: two are too few'],
        right: 2,
      },
      reveal: returnedAnd(becomes('leader')),
      answer: ({ run, at, shown }) =>
        t`Two of five are too few, so x = 2 stays dashed. ${nameOf(run, requestTarget(run, at))} hears no majority, and stops leading. The other three have chosen ${nameOf(run, leaderAt(run, shown))}.`,
      assert: {
        claim: 'The old leader’s side has two machines, and no copy is 2. The other side has a new leader.',
        holds: ({ run, at, shown }) =>
          alive(run, at) === 5 &&
          minority(run).length === 2 &&
          minority(run).includes(requestTarget(run, at)) &&
          requestTarget(run, at) === leaderAt(run, at) &&
          !succeeded(run, at) &&
          holders(run, shown, 1).length === 5 &&
          ![0, ...minority(run)].includes(leaderAt(run, shown)),
      },
    },
    {
      title: 'Together again',
      waits: 'the network to be repaired',
      when: injected('heal'),
      camera: { ...camera, beforeMs: 1200 },
      text: 'The new leader has stored x = 3 for c2. Now the network is repaired.',
      question: {
        prompt: 'What will the five copies be?',
        choices: ['All are 2', 'All are 3', 'Two are 2, three are 3'],
        right: 1,
      },
      reveal: copied(3, 5),
      outcome: 'All five machines have x = 3',
      answer:
        'A change that is done is never lost. Only one side can have a majority. That prevents a *split brain*: two sides that accept conflicting changes.',
      assert: {
        claim: 'c2 received “done” for x = 3. All five have 3 now, and no copy was ever 2.',
        holds: ({ run, at, shown }) => {
          const put = requests('put x = 3')(run, -1);
          return (
            laneNameAt(run, put) === 'c2' &&
            requestTarget(run, put) === leaderAt(run, put) &&
            succeeded(run, put) &&
            itsReturn(run, put) < at &&
            holders(run, shown, 3).length === 5 &&
            run.members.every(({ id }) => run.views?.at(id, nsOf(run, shown))?.view.data?.version === 3)
          );
        },
      },
    },
  ],
  end: 'A leader, a term and a majority: these three ideas are the heart of *Raft*, the set of rules that these machines follow. The next lessons go into more detail.',
};

// --- Lesson: what the log is

/** Returns the clients' commands in a machine's log right after an event, and how many are committed. */
function logOf(run: RunModel, lane: LaneId, at: number): { commands: string; committed: number } {
  const { entries = [], commitIndex = 0 } = run.views?.at(lane, nsOf(run, at))?.view.log ?? {};
  const written = entries.filter(({ isInternal }) => isInternal !== true);
  return {
    commands: written.map(({ command }) => command).join(),
    committed: written.filter(({ index }) => index <= commitIndex).length,
  };
}

const log: Lesson = {
  id: 'log',
  title: 'The log',
  summary: 'How the machines agree on the order of changes.',
  plain: 'leaders',
  shows: { subjects: ['values', 'log'] },
  runs: [{ name: 'log', scenario: 'lesson-log', seed: '1' }],
  steps: [
    {
      title: 'Two changes at once',
      waits: 'two clients to put',
      when: requests('put x = 2'),
      camera,
      text: 'Each machine keeps a list of changes: its *log* (the rows). Each change is an *entry*. Now c1 puts x = 1, while c2 asks another machine to put x = 2.',
      question: {
        prompt: 'In which order will the logs have them?',
        choices: [
          'Each in the order of arrival',
          'All in the same order, the leader’s',
          'Only the first one is kept',
        ],
        right: 1,
      },
      reveal: returnedAnd(copied(2, 3)),
      outcome: 'All three logs have one order',
      answer: 'Every change goes to the leader, which adds it to its log. The followers copy that log.',
      assert: {
        claim: 'All three logs have x = 1 and then x = 2.',
        holds: ({ run, shown }) =>
          run.members.every(({ id }) => logOf(run, id, shown).commands === 'x = 1,x = 2'),
      },
    },
    {
      title: 'The leader is alone',
      waits: 'the followers to die',
      when: thereafter(requests('put x = 3'), event('append')),
      camera,
      text: 'Both followers die. c1 puts x = 3, and the leader adds an entry to its log.',
      question: {
        prompt: 'Does the leader’s copy of x become 3?',
        choices: ['Yes: it is in the log', 'Yes: the leader decides', 'No: one log is too few'],
        right: 2,
      },
      reveal: injected('restart'),
      outcome: 'x = 3 is not committed',
      answer:
        'A leader’s own entry counts once a majority has it: then it is *committed*. This one stays dashed, x stays 2, and c1 waits.',
      assert: {
        claim: 'The leader has three entries, of which two are committed. Every copy is still 2.',
        holds: ({ run, at, shown }) => {
          const { commands, committed } = logOf(run, leaderAt(run, at), shown);
          return commands.endsWith('x = 3') && committed === 2 && holders(run, shown, 2).length === 3;
        },
      },
    },
    {
      title: 'One follower returns',
      waits: 'a follower to start again',
      when: thereafter(event('boot'), onItsLane(event('syncDone'))),
      camera,
      text: ({ run, at }) => t`${laneNameAt(run, at)} starts again. The other follower is still dead.`,
      question: {
        prompt: 'What happens to the dashed entry?',
        choices: ['The leader throws it away', 'It is committed after all', 'It waits for all three'],
        right: 1,
      },
      reveal: (run, at) => Math.max(event('return')(run, at), copied(3, 2)(run, at)),
      outcome: 'x = 3 is committed',
      answer:
        'Two of three logs now have it, so it is committed. Both machines *apply* it: they change x to 3, and c1 receives “done”.',
      assert: {
        claim: 'Two machines have committed the entry and have x = 3. The dead one still has 2.',
        holds: ({ run, shown }) =>
          run.members.filter(({ id }) => logOf(run, id, shown).committed === 3).length === 2 &&
          holders(run, shown, 3).length === 2 &&
          holders(run, shown, 2).length === 1,
      },
    },
  ],
  end: 'The same entries in the same order give the same copies. Agreeing on one log, even when machines fail, is called *consensus*. That is what Raft is for.',
};

export const fromZero: readonly Lesson[] = [agree, oneDies, leader, term, majority, log];
