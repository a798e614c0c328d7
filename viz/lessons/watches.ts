/** Lessons on watches: a v3 watch that resumes after a disconnect, and a v2 watch that cannot. */
import { clientNote } from '../model/notes.ts';
import type { RunModel } from '../model/run_model.ts';
import { t } from '../model/text.ts';
import {
  arg,
  between,
  count,
  injected,
  event,
  type EventFinder,
  type Lesson,
  nsOf,
  thereafter,
  laneNameAt,
} from './lesson.ts';

// --- watch resume

const receives = (least: number) => event('watched', (run, at) => arg(run, at, 'watched', 'count') >= least);
const begins = event('watched', (run, at) => arg(run, at, 'watched', 'count') === 0);
const revision = (run: RunModel, at: number): number => arg(run, at, 'watched', 'revision');

function eventsUpTo(run: RunModel, last: number): number {
  let sum = 0;
  for (let at = receives(1)(run, -1); at >= 0 && at <= last; at = receives(1)(run, at))
    sum += arg(run, at, 'watched', 'count');
  return sum;
}

export const watchResume: Lesson = {
  id: 'watch',
  title: 'A watch goes on elsewhere',
  summary: 'How a client hears of every change once and in order, though the member it listened to is gone.',
  runs: [{ name: 'watch', scenario: 'lesson-watch-resume', seed: '1' }],
  steps: [
    {
      title: 'A watch begins',
      waits: 'c2 to hear of changes',
      when: thereafter(receives(1), receives(1)),
      camera: { beforeMs: 250, afterMs: 30 },
      text: ({ run, at }) =>
        t`c1 writes, c2 watches. What c2 has just heard is revision ${revision(run, at)}: every write raises it by one, the same on all members.`,
      question: {
        prompt: 'What must c2 remember, to be able to go on at another member?',
        choices: [
          'All it has heard',
          'The last revision it has heard',
          'The member’s name and a position there',
        ],
        right: 1,
      },
      reveal: receives(1),
      answer: ({ run, shown }) =>
        t`One number. Now it is ${revision(run, shown)}; a watch that begins at ${revision(run, shown) + 1} has nothing twice and misses nothing.`,
      assert: {
        claim: 'The next answer continued with the next revision.',
        holds: ({ run, at, shown }) => revision(run, shown) === revision(run, at) + 1,
      },
    },
    {
      title: 'Its member’s process ends',
      waits: 'the member that it listens to to crash',
      when: event('crash'),
      camera: { beforeMs: 400, afterMs: 120 },
      text: ({ run, at }) =>
        t`c2 has its stream with ${laneNameAt(run, at)}. Now the process of ${laneNameAt(run, at)} is killed. Its machine goes on running.`,
      question: {
        prompt: 'What does c2 notice?',
        choices: ['Nothing, for a long time', 'Its connection closes', 'A wrong event'],
        right: 1,
      },
      reveal: begins,
      answer: ({ run, at, shown }) =>
        t`The machine closes the connections of a process that is gone. Only ${between(run, at, shown)} after the crash c2 has a new stream with another member, from the revision after the last one.`,
      assert: {
        claim: 'c2 had a new stream in less than 0.3 s.',
        holds: ({ run, at, shown }) => nsOf(run, shown) - nsOf(run, at) < 3e8,
      },
    },
    {
      title: 'A machine loses its power',
      waits: 'the next member to crash',
      when: event('crash'),
      camera: { beforeMs: 400, afterMs: 120 },
      text: ({ run, at }) =>
        t`Now c2 listens to ${laneNameAt(run, at)}. That whole machine dies, and says nothing to anybody. The other two elect a new leader, and c1 writes on.`,
      question: {
        prompt: 'What does c2 notice first?',
        choices: ['Silence', 'An event that says so', 'A wrong event'],
        right: 0,
      },
      reveal: begins,
      answer: ({ run, at, shown }) =>
        t`Nothing comes any more, until its library gives the connection up after 2 s. ${between(run, at, shown)} after the crash it has a new stream with another member.`,
      assert: {
        claim: 'Between the crash and the new stream c2 heard nothing, for 2 s and more.',
        holds: ({ run, at, shown }) =>
          count(run, receives(1), at, shown) === 0 && nsOf(run, shown) - nsOf(run, at) >= 2e9,
      },
    },
    {
      title: 'What it missed',
      waits: 'the cluster to write on',
      when: event('apply'),
      camera: { beforeMs: 2300, afterMs: 60 },
      text: 'Meanwhile c1 has written more. A member knows nothing of the watches that another one had.',
      question: {
        prompt: 'What does c2 get?',
        choices: [
          'What happens from now on',
          'Every change since the revision that it asks for, then what happens from now on',
          'The present value of every key',
        ],
        right: 1,
      },
      reveal: receives(2),
      answer: ({ run, shown }) =>
        t`${arg(run, shown, 'watched', 'count')} changes at once, up to revision ${revision(run, shown)}. Every member has every revision until it is compacted, so it does not matter where one asks. Had somebody compacted them away, c2 would be told so, instead of missing them silently.`,
      assert: {
        claim:
          'All changes that c2 ever heard of, counted, are as many as there were revisions: none missing, none twice.',
        holds: ({ run, shown }) =>
          eventsUpTo(run, shown) === revision(run, shown) - 1 && nsOf(run, shown) > 0,
      },
    },
  ],
  end: 'A position in a history that all members share is worth more than a connection to one of them.',
};

// --- v2 watch

/** The size of the v2 store's event history. */
const kept = 1000;
const changes = 1200;
/** The slow client, and a client that keeps up with every event. */
const slow = 'c6';
const prompt = 'c4';
const awayMs = 5000;

interface V2WatchNote {
  readonly waitIndex: number;
  readonly etcdIndex: number;
  readonly refused: number | null;
  readonly event: { readonly index: number; readonly node: { readonly key: string } };
}

/** Returns the data of a client's note about its v2 watch. */
function noteAt(run: RunModel, at: number): V2WatchNote {
  return clientNote(run.trace.text(at, 0))?.data as V2WatchNote;
}

function noted(
  client: string,
  topic: string,
  where: (noteAt: V2WatchNote) => boolean = () => true,
): EventFinder {
  return event('note', (run, at) => {
    const note = clientNote(run.trace.text(at, 0));
    return note?.client === client && note.topic === topic && where(note.data as V2WatchNote);
  });
}

const received = (client: string): EventFinder => noted(client, 'v2-watch-event');
const requests = (refused: number | null): EventFinder =>
  noted(slow, 'v2-watch-request', (what) => what.refused === refused);

/** Finds the last event that the slow client receives before its long absence. */
const lastBeforeAbsence: EventFinder = (run, after) => {
  for (let at = received(slow)(run, after); at >= 0;) {
    const next = noted(slow, 'v2-watch-request')(run, at);
    if (next >= 0 && nsOf(run, next) - nsOf(run, at) > awayMs * 1e6) return at;
    at = received(slow)(run, at);
  }
  return -1;
};

/** Finds the change that evicts the slow client's next event from the history. */
const overwritten: EventFinder = (run, after) => {
  const needed = noteAt(run, after).event.index + 1;
  return noted(prompt, 'v2-watch-event', (what) => what.event.index >= needed + kept)(run, after);
};

/** Counts the changes to the slow client's key during its absence, as seen by the prompt client. */
function missed(run: RunModel, { waitIndex, etcdIndex }: V2WatchNote): number {
  let found = 0;
  for (let at = received(prompt)(run, -1); at >= 0; at = received(prompt)(run, at)) {
    const { index, node } = noteAt(run, at).event;
    if (node.key === '/d/x' && index >= waitIndex && index <= etcdIndex) found++;
  }
  return found;
}

const receivesBatch = event('watched', (run, at) => arg(run, at, 'watched', 'count') > 0);

function receivedUpTo(run: RunModel, last: number): number {
  let sum = 0;
  for (let at = receivesBatch(run, -1); at >= 0 && at <= last; at = receivesBatch(run, at))
    sum += arg(run, at, 'watched', 'count');
  return sum;
}

export const v2Watch: Lesson = {
  id: 'v2-watch',
  title: 'A watch that was away: v2 and v3',
  summary: 'Why etcd’s old API could not guarantee what the new one does.',
  runs: [
    { name: 'with v2', scenario: 'recorded-v2-watches', seed: '5' },
    { name: 'with v3', scenario: 'lesson-v2-watch', seed: '1' },
  ],
  steps: [
    {
      title: 'A program is busy',
      waits: 'a program to be away for long',
      when: lastBeforeAbsence,
      camera: { beforeMs: 150, afterMs: 150 },
      text: ({ run, at }) =>
        t`${slow} runs beside a member and follows the key /d/x by etcd’s v2 API: it asks for the next change, hears of it, asks for the one after. It has just heard of change ${noteAt(run, at).event.index}, and that keeps it busy for eleven seconds. The others go on writing.`,
      question: {
        prompt: 'How much of the past does a member keep for those who watch by v2?',
        choices: ['All of it', 'The last 1,000 changes, of all keys together', 'Nothing'],
        right: 1,
      },
      reveal: overwritten,
      answer: ({ run, at, shown }) =>
        t`A ring of 1,000 changes. ${between(run, at, shown)} later ${prompt}, which listens all the time, hears of change ${noteAt(run, shown).event.index}. It has taken the place of the one that ${slow} needs next, however much disk there is.`,
      assert: {
        claim: 'More than 1,000 changes lie between the two.',
        holds: ({ run, at, shown }) => noteAt(run, shown).event.index - noteAt(run, at).event.index > kept,
      },
    },
    {
      title: 'It is back',
      waits: 'the program to be back',
      // One event records both the request and its response, so stop just before it.
      when: (run, after) => requests(401)(run, after) - 1,
      camera: { beforeMs: 400, afterMs: 60 },
      text: () => t`${slow} has done its work and asks for the change after the last one that it heard of.`,
      question: {
        prompt: 'What does it get?',
        choices: ['All it missed, in order', 'The last 1,000 changes', 'An error'],
        right: 2,
      },
      reveal: requests(401),
      answer: ({ run, shown }) =>
        t`Error 401: “the event in requested index is outdated and cleared”. It asked for ${noteAt(run, shown).waitIndex}, and the member is at ${noteAt(run, shown).etcdIndex.toLocaleString('en-US')}. It is told, at least.`,
      assert: {
        claim: 'The member refused with error 401, and what was asked for is more than 1,000 changes old.',
        holds: ({ run, shown }) => {
          const { refused, waitIndex, etcdIndex } = noteAt(run, shown);
          return refused === 401 && etcdIndex - waitIndex >= kept;
        },
      },
    },
    {
      title: 'It starts over',
      waits: 'the program to start over',
      when: noted(slow, 'v2-watch-cleared'),
      camera: { beforeMs: 100, afterMs: 100 },
      text: 'It does what etcd’s documentation tells it to: it reads what the key is now, and watches on from the index at which it was refused.',
      question: {
        prompt: 'Of the changes that it missed, which will it hear of?',
        choices: ['None: it sees only what is left of them', 'All, a little later', 'Every tenth'],
        right: 0,
      },
      reveal: requests(null),
      answer: ({ run, at, shown }) =>
        t`Its next watch begins at ${noteAt(run, shown).waitIndex.toLocaleString('en-US')}. While it was away /d/x changed ${missed(run, noteAt(run, at))} times that ${prompt} has heard of. ${slow} will not hear of one.`,
      assert: {
        claim:
          'The new watch begins after the index at which the old one was refused, and the key had changed in between.',
        holds: ({ run, at, shown }) =>
          noteAt(run, shown).waitIndex === noteAt(run, at).etcdIndex + 1 && missed(run, noteAt(run, at)) > 0,
      },
    },
    {
      title: 'The same by v3',
      run: 1,
      waits: 'the network to heal',
      when: injected('heal'),
      camera: { beforeMs: 300, afterMs: 150 },
      text: 'Another run, another API. c1 makes 1,200 changes by v3, c2 watches them and was cut off early. Now it can reach the members again, and has missed more than 1,000 changes, too.',
      question: {
        prompt: 'What does c2 get?',
        choices: ['An error', 'The present values', 'All it missed, in order'],
        right: 2,
      },
      reveal: receivesBatch,
      answer: ({ run, shown }) =>
        t`${arg(run, shown, 'watched', 'count').toLocaleString('en-US')} events, from the revision after the last one that it heard of. A watch of v3 is a read of the history, not a place in a queue; v3 keeps every revision until somebody compacts it.`,
      assert: {
        claim: 'c2 has heard of 1,200 changes in all: every one, once.',
        holds: ({ run, shown }) => receivedUpTo(run, shown) === changes,
      },
    },
  ],
  end: 'A bounded buffer of events is lost by the slow. A history with numbers can be read by anybody until it is thrown away on purpose.',
};
