/** Lessons that compare etcd's trade-offs with those of other systems. */
import type { RunModel } from '../model/run_model.ts';
import { t } from '../model/text.ts';
import {
  arg,
  becomes,
  between,
  count,
  injected,
  event,
  type EventFinder,
  itsReturn,
  begins,
  laneOf,
  type Lesson,
  leaderAt,
  nameOf,
  nsOf,
  sent,
  operationOf,
  thereafter,
  laneNameAt,
} from './lesson.ts';

/** Finds a note from a client's workload, such as `c1 stored true`. */
const noted = (pattern: RegExp): EventFinder => event('note', (run, at) => pattern.test(noteAt(run, at)));
const noteAt = (run: RunModel, at: number): string => run.trace.text(at, 0);
const logged = (pattern: RegExp): EventFinder =>
  event('log', (run, at) => pattern.test(run.trace.text(at, 1)));
const requests = (pattern: RegExp): EventFinder => begins((operation) => pattern.test(operation.label));

const sameFault: Lesson = {
  id: 'redis',
  title: 'The same partition: etcd and Redis',
  summary: 'One system makes a client wait, the other tells it something that will not stay true.',
  runs: [
    { name: 'with etcd', scenario: 'lesson-cut-etcd', seed: '1' },
    { name: 'with Redis', scenario: 'lesson-cut-redis', seed: '1' },
  ],
  sideBySide: true,
  steps: [
    {
      title: 'Cut off with the leader',
      waits: 'a client to write',
      when: noted(/^c1 writes/),
      camera: { beforeMs: 600, afterMs: 300 },
      text: 'The first cluster is etcd, the second is Redis with Sentinel. In both, the machine that leads has just been cut off from the other two, together with the client c1. Now c1 writes x.',
      question: {
        prompt: 'What does etcd tell c1?',
        choices: ['Not that x is stored', 'That x is stored'],
        right: 0,
      },
      reveal: noted(/^c1 stored/),
      answer:
        'etcd says yes only when a majority has the write on its disks. No majority can be reached from here, so c1 waits in vain.',
      assert: {
        claim: 'c1 was not told that x is stored.',
        holds: ({ run, shown }) => noteAt(run, shown) === 'c1 stored false',
      },
    },
    {
      title: 'The same write',
      run: 1,
      waits: 'the same client of Redis',
      when: noted(/^c1 writes/),
      camera: { beforeMs: 600, afterMs: 300 },
      text: 'Redis calls its leader the primary. It answers first, and copies to its replicas afterwards.',
      question: {
        prompt: 'What does Redis tell c1?',
        choices: ['Nothing', 'That it can’t reach its replicas', 'That x is stored'],
        right: 2,
      },
      reveal: noted(/^c1 stored/),
      answer: ({ run, at, shown }) =>
        t`c1 has its answer after ${between(run, at, shown)}. No other machine has heard of x.`,
      assert: {
        claim: 'c1 was told that x is stored.',
        holds: ({ run, shown }) => noteAt(run, shown) === 'c1 stored true',
      },
    },
    {
      title: 'Whole again',
      run: 1,
      waits: 'the network to heal',
      when: injected('heal'),
      camera: { beforeMs: 9000, afterMs: 500 },
      text: 'Meanwhile the other two have chosen a new primary. Now the partition heals, and a little later c2 reads x.',
      question: {
        prompt: 'Does c2 find it?',
        choices: ['No: the old primary throws it away', 'Yes: the two primaries merge what they have'],
        right: 0,
      },
      reveal: noted(/^c2 found/),
      answer:
        'The old primary becomes a replica and takes a whole copy from the new one. x is gone, though c1 was told that it is stored.',
      assert: {
        claim: 'A whole copy was taken, and c2 did not find x.',
        holds: ({ run, at, shown }) =>
          count(run, logged(/full resync/), at, shown) > 0 && noteAt(run, shown) === 'c2 found false',
      },
    },
  ],
  end: 'Neither system has x. etcd never said that it had; Redis did. “npx detcd compare failover” counts this for all systems.',
};

const zookeeper: Lesson = {
  id: 'zookeeper',
  title: 'ZooKeeper: a read while a server is behind',
  summary: 'Why a quick read may be old, and what a client can do about it.',
  runs: [
    { name: 'with ZooKeeper', scenario: 'lesson-stale-zookeeper', seed: '1' },
    { name: 'with etcd', scenario: 'lesson-stale-etcd', seed: '1' },
  ],
  sideBySide: true,
  steps: [
    {
      title: 'One server is behind',
      waits: 'a write to be acknowledged',
      when: noted(/^c1 stored true/),
      camera: { beforeMs: 100, afterMs: 40 },
      text: 'A majority has x, and c1 has been told so. But what the leader sends to the server of c2 is held up on its way. Now c2 reads x.',
      question: {
        prompt: 'What does c2 hear?',
        choices: ['x is there', 'Nothing, until its server has caught up', 'There is no x'],
        right: 2,
      },
      reveal: noted(/^c2 found/),
      answer:
        'A ZooKeeper server answers reads from what it has, and asks nobody. That is allowed: each client sees changes in their order, but not always the newest.',
      assert: {
        claim: 'c2 asked after c1 had its answer, and did not find x.',
        holds: ({ run, at, shown }) =>
          count(run, event('invoke'), at, shown) > 0 && noteAt(run, shown) === 'c2 found false',
      },
    },
    {
      title: 'Sync, then read',
      waits: 'c2 to ask for a sync',
      when: requests(/sync/),
      camera: { beforeMs: 100, afterMs: 40 },
      text: 'c2 tries again. This time it first asks its server to catch up with the leader: ZooKeeper calls that sync.',
      question: {
        prompt: 'And now?',
        choices: ['It waits, and then finds x', 'It finds x at once', 'There is still no x'],
        right: 0,
      },
      reveal: noted(/^c2 found/),
      answer: ({ run, at, shown }) =>
        t`The answer takes ${between(run, at, shown)}: until the leader’s messages come through. Then x is there.`,
      assert: {
        claim: 'c2 found x, after the network had healed.',
        holds: ({ run, at, shown }) =>
          count(run, injected('heal'), at, shown) === 1 && noteAt(run, shown) === 'c2 found true',
      },
    },
    {
      title: 'The same delay in etcd',
      run: 1,
      waits: 'c2 to read',
      when: requests(/^get x/),
      camera: { beforeMs: 150, afterMs: 40 },
      text: 'The second cluster is etcd. Here, too, c1 has been told that x is stored, and the leader’s messages to the server of c2 are held up. c2 reads x in the usual way.',
      question: {
        prompt: 'What does c2 hear?',
        choices: ['x is there, after a wait', 'x is there, at once', 'There is no x, at once'],
        right: 0,
      },
      reveal: itsReturn,
      answer: ({ run, at, shown }) =>
        t`Before every read the follower asks the leader how far it has to catch up. So the answer takes ${between(run, at, shown)}, like ZooKeeper’s with a sync.`,
      assert: {
        claim: 'The follower asked the leader, and c2 found x after the network had healed.',
        holds: ({ run, at, shown }) =>
          count(run, event('return'), -1, at) === 1 &&
          count(run, sent('MsgReadIndex'), at, shown) > 0 &&
          count(run, injected('heal'), at, shown) === 1 &&
          operationOf(run, at)?.result === '= 1',
      },
    },
  ],
  end: 'A read is quick or new. ZooKeeper gives the quick one unless it is asked otherwise, etcd the new one.',
};

const manyGroups: Lesson = {
  id: 'multiraft',
  title: 'Many raft groups: who finishes a commit?',
  summary: 'How a transaction across ranges is decided when its client has failed.',
  runs: [
    { name: 'with many groups', scenario: 'recorded-multiraft-coordinators', seed: '1' },
    { name: 'with etcd', scenario: 'lesson-transfer-etcd', seed: '1' },
  ],
  sideBySide: true,
  steps: [
    {
      title: 'A range is split',
      waits: 'the order to split',
      when: requests(/split/),
      camera: { beforeMs: 60, afterMs: 20 },
      text: 'As in TiKV and CockroachDB, the keys here are cut into ranges, and each range is a raft group. The first range has grown, and c1, which places ranges, tells it to split.',
      question: {
        prompt: 'Who leads the new half?',
        choices: ['It needs no leader', 'c1 does', 'It holds an election of its own'],
        right: 2,
      },
      reveal: thereafter(itsReturn, logged(/^leads the ranges from .*"\w"/)),
      answer: ({ run, shown }) =>
        t`${laneNameAt(run, shown)} has won it. From now on the two halves have logs of their own, and can move to different machines. So more machines can take more writes.`,
      assert: {
        claim: 'Votes were asked for in the new range.',
        holds: ({ run, at, shown }) => count(run, logged(/MsgVote of "\w"/), at, shown) > 0,
      },
    },
    {
      title: 'A lock is left behind',
      waits: 'a client to give up waiting',
      when: noted(/gave-up-on/),
      camera: { beforeMs: 450, afterMs: 30 },
      text: ({ run, at }) =>
        t`A transfer locks two accounts, and commits by one entry at the first of them. ${noteAt(run, at).slice(0, 2)} has met such a lock, and has asked ten times whether that entry is there. It is not.`,
      question: {
        prompt: 'What may it do?',
        choices: [
          'Write “rolled back” in that entry’s place',
          'Take the lock away and say nothing',
          'Only wait',
        ],
        right: 0,
      },
      reveal: thereafter(requests(/end/), itsReturn),
      answer:
        'Whichever comes first in that range’s log stays, the commit or the rollback. If the other client wakes up and commits, it is told that it is too late.',
      assert: {
        claim: 'The transfer was rolled back, and every audit of the run found all the money.',
        holds: ({ run, shown }) =>
          /ts"?: ?0\b/.test(operationOf(run, shown)?.result ?? '') && run.info.verdict.passed,
      },
    },
    {
      title: 'A client is lost in etcd',
      run: 1,
      waits: 'a client to be lost',
      when: injected('partition'),
      camera: { beforeMs: 40, afterMs: 20 },
      text: 'The second cluster is etcd: one group for all keys. c1 has sent a transfer between two accounts, and is lost before it has an answer. Soon c2 reads both accounts.',
      question: {
        prompt: 'What does c2 meet?',
        choices: [
          'A lock, which it has to clear',
          'All of the transfer, or none',
          'One account changed, one not',
        ],
        right: 1,
      },
      reveal: noted(/^c2 found/),
      answer:
        'The whole transfer is one entry of one log. The cluster commits it without its client, so there is no lock to leave behind.',
      assert: {
        claim: 'c1 had no answer. c2 found both accounts changed, with one request.',
        holds: ({ run, at, shown }) =>
          count(run, event('invoke'), -1, at) === 1 &&
          count(run, event('invoke'), at, shown) === 1 &&
          count(run, event('return'), -1, shown) === 1 &&
          /\b90\b.*\b110\b/.test(noteAt(run, shown)),
      },
    },
  ],
  end: 'Many groups write more than one. The price is a transaction of several rounds, where etcd needs one entry: “npx detcd compare capacity”.',
};

const gossip: Lesson = {
  id: 'gossip',
  title: 'Gossip: who is still there?',
  summary: 'How machines learn of an end without a leader, as in Consul.',
  runs: [
    { name: 'with gossip', scenario: 'recorded-swim-death', seed: '1' },
    { name: 'with etcd', scenario: 'lesson-death-etcd', seed: '1' },
  ],
  sideBySide: true,
  steps: [
    {
      title: 'No answer',
      waits: 'a machine to crash',
      when: event('crash'),
      camera: { beforeMs: 1500, afterMs: 400 },
      text: ({ run, at }) =>
        t`Every second each machine pings one other. ${laneNameAt(run, at)} has just crashed, and will not answer the next ping.`,
      question: {
        prompt: 'What comes of that?',
        choices: ['It is dead at once', 'Others ping it, too; then it is suspected', 'The leader decides'],
        right: 1,
      },
      reveal: logged(/is suspect/),
      answer: ({ run, at, shown }) =>
        t`One lost ping proves little. Only when others get no answer either does ${laneNameAt(run, shown)} suspect it, ${between(run, at, shown)} after the crash, and tell the rest.`,
      assert: {
        claim: 'The machine that crashed is the one suspected.',
        holds: ({ run, at, shown }) =>
          run.trace.text(shown, 1).startsWith(`${nameOf(run, laneOf(run, at))} is`),
      },
    },
    {
      title: 'Nobody objects',
      waits: 'the news to spread',
      when: logged(/is suspect/),
      camera: { beforeMs: 800, afterMs: 600 },
      text: 'A machine that is only slow would hear of the suspicion and answer: “I am alive.” This one can’t.',
      question: {
        prompt: 'Who declares it dead?',
        choices: ['Whoever has waited long enough', 'A majority, by a vote'],
        right: 0,
      },
      reveal: logged(/is dead/),
      answer: ({ run, at, shown }) =>
        t`${laneNameAt(run, shown)} does, ${between(run, at, shown)} later. Nobody votes, so this works without a majority. For the same reason two halves of a partitioned network each take the other for dead.`,
      assert: { claim: 'Nobody ever led.', holds: ({ run }) => becomes('leader')(run, -1) < 0 },
    },
    {
      title: 'The same crash in etcd',
      run: 1,
      waits: 'a machine to crash',
      when: event('crash'),
      camera: { beforeMs: 500, afterMs: 400 },
      text: ({ run, at }) =>
        t`The second cluster is etcd. Its ${laneNameAt(run, at)} crashes at the same moment.`,
      question: {
        prompt: 'Who declares it dead?',
        choices: ['The leader, after a timeout', 'A majority, by a vote', 'Nobody'],
        right: 2,
      },
      reveal: (run, crash) =>
        sent(
          'MsgHeartbeat',
          (_, at) =>
            arg(run, at, 'send', 'to') === laneOf(run, crash) && nsOf(run, at) > nsOf(run, crash) + 6e9,
        )(run, crash),
      answer: ({ run, at, shown }) =>
        t`${between(run, at, shown)} later the leader still sends it heartbeats. It stays a member, and counts for the size of a majority, until somebody removes it.`,
      assert: {
        claim:
          'The same machine crashed at the same moment in both runs. Gossip has declared it dead; etcd’s leader still sends to it.',
        holds: ({ run, at, shown, runs: [other = run] }) => {
          const [crash, dead] = [event('crash')(other, -1), logged(/is dead/)(other, -1)];
          return (
            laneNameAt(other, crash) === laneNameAt(run, at) &&
            nsOf(other, crash) === nsOf(run, at) &&
            nsOf(other, dead) < nsOf(run, shown) &&
            laneOf(run, shown) === leaderAt(run, shown)
          );
        },
      },
    },
  ],
  end: 'With gossip everybody soon knows, and nobody is sure. A lease in etcd gives one truth and needs a majority: “npx detcd compare” shows both.',
};

export const otherSystems: readonly Lesson[] = [sameFault, zookeeper, manyGroups, gossip];
