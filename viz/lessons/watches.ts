/** Lessons on watches: a v3 watch that resumes after a disconnect, and a v2 watch that cannot. */
import { parseClientLog } from '../model/logs.ts';
import type { RunModel } from '../model/run_model.ts';
import { t } from '../model/text.ts';
import {
  arg,
  between,
  count,
  injected,
  event,
  type EventFinder,
  laneOf,
  type Lesson,
  nsOf,
  stateOf,
  thereafter,
  laneNameAt,
  findAll,
} from './lesson.ts';

// --- Lesson: a v3 watch resumes on another member

const receives = (least: number) => event('watched', (run, at) => arg(run, at, 'watched', 'count') >= least);
const begins = event('watched', (run, at) => arg(run, at, 'watched', 'count') === 0);
const revision = (run: RunModel, at: number): number => arg(run, at, 'watched', 'revision');

function eventsUpTo(run: RunModel, last: number): number {
  return findAll(run, receives(1), -1, last).reduce((sum, at) => sum + arg(run, at, 'watched', 'count'), 0);
}

/** Whether each response up to the event `last` continues where the one before it ended. */
function isGapless(run: RunModel, last: number): boolean {
  const starts = findAll(run, receives(1), -1, last).map((at) => revision(run, at) - eventsUpTo(run, at));
  return new Set(starts).size === 1;
}

export const watchResume: Lesson = {
  id: 'watch',
  title: 'A watch resumes on another member',
  summary: 'How a client receives every change exactly once and in order, even if its member crashes.',
  shows: { subjects: ['watches'] },
  runs: [{ name: 'watch', scenario: 'lesson-watch-resume', seed: '5' }],
  steps: [
    {
      title: 'A watch begins',
      waits: 'c2 to receive changes',
      when: thereafter(receives(1), receives(1)),
      camera: { beforeMs: 250, afterMs: 30 },
      terms: ['A *watch* delivers every change on a *stream*.'],
      text: ({ run, at }) => t`c1 writes, and c2 watches. c2 has received revision ${revision(run, at)}.`,
      question: {
        prompt: 'What must c2 remember to resume elsewhere?',
        choices: ['The time', 'Its last revision', 'The id of its watch'],
        right: 1,
      },
      reveal: receives(1),
      outcome: ({ run, shown }) => t`c2 is at revision ${revision(run, shown)}`,
      answer: ({ run, shown }) =>
        t`Revisions are the same on all members. It is at ${revision(run, shown)} now, so resuming at ${revision(run, shown) + 1} leaves no gap.`,
      assert: {
        claim: 'The next response continued with the next revision.',
        holds: ({ run, at, shown }) => revision(run, shown) === revision(run, at) + 1,
      },
    },
    {
      title: 'Its member’s process exits',
      waits: 'the member that serves the watch to crash',
      when: event('crash'),
      camera: { beforeMs: 400, afterMs: 120 },
      text: ({ run, at }) =>
        t`${laneNameAt(run, at)} serves the watch. Its process is killed, but its machine keeps running.`,
      question: {
        prompt: 'What does c2 notice?',
        choices: ['Nothing, until a timeout', 'Its connection closes', 'The leader takes over'],
        right: 1,
      },
      reveal: begins,
      outcome: 'c2 reconnects right away',
      answer: ({ run, at, shown }) =>
        t`The operating system closes the connections. Only ${between(run, at, shown)} after the crash, c2 has resumed on another member.`,
      assert: {
        claim: 'c2 had a new stream in less than 0.3 s.',
        holds: ({ run, at, shown }) => nsOf(run, shown) - nsOf(run, at) < 3e8,
      },
    },
    {
      title: 'A machine loses power',
      waits: 'the next member to crash',
      when: event('crash'),
      camera: { beforeMs: 400, afterMs: 120 },
      text: ({ run, at }) => t`Now c2 uses ${laneNameAt(run, at)}. That whole machine dies.`,
      question: {
        prompt: 'What does c2 notice first?',
        choices: ['Only silence', 'Its connection closes', 'A new leader'],
        right: 0,
      },
      reveal: begins,
      outcome: 'c2 gives up after 11 s of silence',
      answer:
        'A dead machine is as silent as an unchanged key. A *keepalive* probe finds out after 11 s. etcd’s Go client sends none unless you set DialKeepAliveTime.',
      assert: {
        claim: 'c2 received nothing for at least 10 s, and its member is still down.',
        holds: ({ run, at, shown }) =>
          count(run, receives(1), at, shown) === 0 &&
          nsOf(run, shown) - nsOf(run, at) >= 10e9 &&
          stateOf(run, laneOf(run, at), shown).status === 'down',
      },
    },
    {
      title: 'What it missed',
      waits: 'the cluster to keep writing',
      when: (_, newStream) => newStream + 1,
      camera: { beforeMs: 11_300, afterMs: 60 },
      text: 'Meanwhile c1 has written more. Members do not share their watches.',
      question: {
        prompt: 'What does c2 get?',
        choices: ['Only future changes', 'Every change in between', 'The current values'],
        right: 1,
      },
      reveal: receives(2),
      outcome: ({ run, shown }) => t`c2 catches up to revision ${revision(run, shown)}`,
      answer: ({ run, shown }) =>
        t`It gets ${arg(run, shown, 'watched', 'count')} changes in one batch, up to revision ${revision(run, shown)}. Every member keeps that history. Had a compaction discarded it, c2 would get an error.`,
      assert: {
        claim: 'c2 received exactly as many changes as there were revisions, with no gaps and no duplicates.',
        holds: ({ run, shown }) =>
          eventsUpTo(run, shown) === revision(run, shown) - 1 && isGapless(run, shown),
      },
    },
  ],
  end: 'A revision is a position in a history that all members share, so a watch does not depend on one connection.',
};

// --- Lesson: a v2 watcher falls behind

/** The number of events that etcd's v2 store keeps in its history. */
const kept = 1000;
const changes = 1200;
/** The names of two watching clients: `slow` falls behind, and `prompt` keeps up with every event. */
const slow = 'c6';
const prompt = 'c4';
const awayMs = 5000;

interface V2WatchNote {
  readonly waitIndex: number;
  readonly etcdIndex: number;
  readonly refused: number | null;
  readonly event: { readonly index: number; readonly node: { readonly key: string } };
}

/** Returns the data of the note event `at`, in which a client recorded a v2 watch request or event. */
function noteAt(run: RunModel, at: number): V2WatchNote {
  return parseClientLog(run.trace.text(at, 0))?.data as V2WatchNote;
}

function noted(
  client: string,
  topic: string,
  where: (noteAt: V2WatchNote) => boolean = () => true,
): EventFinder {
  return event('note', (run, at) => {
    const note = parseClientLog(run.trace.text(at, 0));
    return note?.client === client && note.topic === topic && where(note.data as V2WatchNote);
  });
}

const received = (client: string): EventFinder => noted(client, 'v2-watch-event');
const requests = (refused: number | null): EventFinder =>
  noted(slow, 'v2-watch-request', (what) => what.refused === refused);

/**
 * Finds the last watch event that the slow client receives before it stops polling for longer than `awayMs`.
 */
const lastBeforeAbsence: EventFinder = (run, after) => {
  for (let at = received(slow)(run, after); at >= 0;) {
    const next = noted(slow, 'v2-watch-request')(run, at);
    if (next >= 0 && nsOf(run, next) - nsOf(run, at) > awayMs * 1e6) return at;
    at = received(slow)(run, at);
  }
  return -1;
};

/**
 * Starting at a watch event of the slow client, finds the change that pushes the following event out of the
 * v2 store's history.
 */
const overwritten: EventFinder = (run, after) => {
  const needed = noteAt(run, after).event.index + 1;
  return noted(prompt, 'v2-watch-event', (what) => what.event.index >= needed + kept)(run, after);
};

/**
 * Counts the changes to the slow client's key while that client was not watching. They are taken from the
 * events of the other client (`prompt`), which misses none.
 */
function missed(run: RunModel, { waitIndex, etcdIndex }: V2WatchNote): number {
  let found = 0;
  for (let at = received(prompt)(run, -1); at >= 0; at = received(prompt)(run, at)) {
    const { index, node } = noteAt(run, at).event;
    if (node.key === '/d/x' && index >= waitIndex && index <= etcdIndex) found++;
  }
  return found;
}

/** Returns the last change that the slow client has received before its absence. */
const lastReceived = (run: RunModel): number => noteAt(run, lastBeforeAbsence(run, -1)).event.index;

export const v2Watch: Lesson = {
  id: 'v2-watch',
  title: 'A watcher falls behind: v2 and v3',
  summary: 'Why etcd’s old API could not guarantee what the new one does.',
  shows: { subjects: ['watches'] },
  runs: [
    { name: 'with v2', scenario: 'recorded-v2-watches', seed: '5' },
    { name: 'with v3', scenario: 'lesson-v2-watch', seed: '1' },
  ],
  steps: [
    {
      title: 'A program is busy',
      waits: 'a program to be busy for a long time',
      when: lastBeforeAbsence,
      camera: { beforeMs: 150, afterMs: 150 },
      text: ({ run, at }) =>
        t`c6 watches /d/x through etcd’s old API, *v2*. After change ${noteAt(run, at).event.index}, it is busy for eleven seconds.`,
      question: {
        prompt: 'How much history does v2 keep?',
        choices: ['All that is unread', '1,000 changes in all', '1,000 changes per key'],
        right: 1,
      },
      reveal: overwritten,
      outcome: ({ run, at }) => t`Change ${noteAt(run, at).event.index + 1} is discarded`,
      answer: ({ run, at, shown }) =>
        t`It keeps a ring buffer of 1,000 changes. ${between(run, at, shown)} later, change ${noteAt(run, shown).event.index} overwrites the one that c6 needs.`,
      assert: {
        claim: 'c6 received no event while more than 1,000 changes happened.',
        holds: ({ run, at, shown }) => count(run, received(slow), at, shown) === 0,
      },
    },
    {
      title: 'It is back',
      waits: 'the program to be back',
      // One trace event records both the request and its response. Stop just before it, so that the response
      // does not give away the answer.
      when: (run, after) => requests(401)(run, after) - 1,
      camera: { beforeMs: 400, afterMs: 60 },
      text: 'c6 requests its next change.',
      question: {
        prompt: 'What does it get?',
        choices: ['All missed changes', 'The last 1,000 changes', 'Nothing but an error'],
        right: 2,
      },
      reveal: requests(401),
      outcome: 'c6 gets an error',
      answer: ({ run, shown }) =>
        t`Error 401: “the event in requested index is outdated and cleared”. It requested index ${noteAt(run, shown).waitIndex}, and the member is at ${noteAt(run, shown).etcdIndex.toLocaleString('en-US')}.`,
      assert: {
        claim: 'The member returned error 401, and the requested index is more than 1,000 changes old.',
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
      text: 'c6 reads the key’s current value, and watches again from the current index.',
      question: {
        prompt: 'Which missed changes will it receive?',
        choices: ['None of them', 'All, but later', 'The newest ones'],
        right: 0,
      },
      reveal: requests(null),
      outcome: ({ run, at }) => t`c6 skips changes ${lastReceived(run) + 1} to ${noteAt(run, at).etcdIndex}`,
      answer: ({ run, at }) =>
        t`It skips the changes that the table marks. ${missed(run, noteAt(run, at))} of them were to /d/x.`,
      assert: {
        claim: 'The new watch starts after the index in the error, and the key changed in between.',
        holds: ({ run, at, shown }) =>
          noteAt(run, shown).waitIndex === noteAt(run, at).etcdIndex + 1 && missed(run, noteAt(run, at)) > 0,
      },
    },
    {
      title: 'The same with v3',
      run: 1,
      waits: 'the network to heal',
      when: injected('heal'),
      camera: { beforeMs: 300, afterMs: 150 },
      text: 'This run uses the current API, *v3*. c2 was partitioned, and has missed more than 1,000 changes too.',
      question: {
        prompt: 'What does c2 get?',
        choices: ['An error, as with v2', 'The current values', 'All missed changes'],
        right: 2,
      },
      reveal: receives(1),
      outcome: 'c2 has every change',
      answer: ({ run, shown }) =>
        t`It gets ${arg(run, shown, 'watched', 'count').toLocaleString('en-US')} events, without a gap. A v3 watch reads the store’s history, which lasts until a compaction.`,
      assert: {
        // A revision has several changes here. The run's checks of watches rule out gaps and duplicates.
        claim: 'c2 has received all 1,200 changes, each exactly once.',
        holds: ({ run, shown }) => eventsUpTo(run, shown) === changes && run.info.verdict.passed,
      },
    },
  ],
  end: 'A slow consumer loses events from a bounded buffer. Any client can read a numbered history until it is explicitly compacted.',
};
