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

/** Finds a line that a client logged, such as `c1 stored {"result":true}`. */
const noted = (pattern: RegExp): EventFinder => event('note', (run, at) => pattern.test(noteAt(run, at)));
const noteAt = (run: RunModel, at: number): string => run.trace.text(at, 0);
const logged = (pattern: RegExp): EventFinder =>
  event('log', (run, at) => pattern.test(run.trace.text(at, 1)));
const requests = (pattern: RegExp): EventFinder => begins((operation) => pattern.test(operation.label));

const sameFault: Lesson = {
  id: 'redis',
  title: 'The same partition: etcd and Redis',
  summary: 'One system makes the client wait, and the other acknowledges a write that it later loses.',
  shows: { subjects: ['values'], keys: ['x'] },
  runs: [
    { name: 'with etcd', scenario: 'lesson-cut-etcd', seed: '1' },
    { name: 'with Redis', scenario: 'lesson-cut-redis', seed: '1', modelOf: 'Redis' },
  ],
  sideBySide: true,
  steps: [
    {
      title: 'Partitioned with the leader',
      waits: 'a client to write',
      when: noted(/^c1 writes/),
      camera: { beforeMs: 600, afterMs: 300 },
      terms: ['*Redis* is another store for keys. *Sentinel* is its program that replaces a failed leader.'],
      text: 'The first cluster is etcd, and the second is Redis with Sentinel. In both, the leader and the client c1 have just been partitioned from the other two machines. Now c1 writes x.',
      question: {
        prompt: 'Does etcd acknowledge the write?',
        choices: [
          'No: c1 waits, and then times out',
          'Yes: the leader has x on its disk',
          'Yes, and it replicates x later',
        ],
        right: 0,
      },
      reveal: noted(/^c1 stored/),
      outcome: 'etcd does not acknowledge x',
      answer:
        'etcd acknowledges a write only when a majority has it on disk. Neither this leader nor c1 can reach a majority, so the request from c1 times out. A timeout does not tell c1 whether its write will take effect.',
      assert: {
        claim: 'The leader appended the write from c1, and did not acknowledge it.',
        holds: ({ run, at, shown }) =>
          count(
            run,
            event('append', (_, each) => laneOf(run, each) === leaderAt(run, at)),
            at,
            shown,
          ) === 1 && noteAt(run, shown) === 'c1 stored {"result":false}',
      },
    },
    {
      title: 'The same write',
      run: 1,
      waits: 'the same client of Redis',
      when: noted(/^c1 writes/),
      camera: { beforeMs: 600, afterMs: 300 },
      text: 'Redis calls its leader the *primary*. It receives the same write, and cannot reach its replicas either.',
      question: {
        prompt: 'How does Redis respond to c1?',
        choices: [
          'It makes c1 wait for a replica',
          'It reports that its replicas are gone',
          'It reports that x is stored',
        ],
        right: 2,
      },
      reveal: noted(/^c1 stored/),
      outcome: 'Redis acknowledges x',
      answer: ({ run, at, shown }) =>
        t`c1 gets its acknowledgement after ${between(run, at, shown)}. The primary responds first, and replicates asynchronously, so no other machine has x.`,
      assert: {
        claim: 'The write from c1 was acknowledged.',
        holds: ({ run, shown }) => noteAt(run, shown) === 'c1 stored {"result":true}',
      },
    },
    {
      title: 'The partition heals',
      run: 1,
      waits: 'the network to heal',
      when: injected('heal'),
      camera: { beforeMs: 9000, afterMs: 500 },
      text: 'Meanwhile the Sentinels on the other two machines have chosen a new primary. Now the partition heals, and a little later c2 reads x.',
      question: {
        prompt: 'Does c2 find it?',
        choices: [
          'No: the old primary discards all of its data',
          'Yes: the two primaries merge their data',
          'Yes: an acknowledged write always wins',
        ],
        right: 0,
      },
      reveal: noted(/^c2 found/),
      outcome: 'The acknowledged write is lost',
      answer:
        'The old primary becomes a replica and does a full resync from the new one. x is lost, although the write from c1 was acknowledged. The setting min-replicas-to-write limits such losses, but does not prevent them.',
      assert: {
        claim: 'A full resync happened, and c2 did not find x.',
        holds: ({ run, at, shown }) =>
          count(run, logged(/full resync/), at, shown) > 0 &&
          noteAt(run, shown) === 'c2 found {"result":false}',
      },
    },
  ],
  end: 'Neither system has x. etcd never acknowledged the write, but Redis did. “npx detcd compare failover” counts such losses in several systems.',
};

const zookeeper: Lesson = {
  id: 'zookeeper',
  title: 'ZooKeeper: reading from a lagging server',
  summary: 'Why a fast read can be stale, and what a client can do about it.',
  shows: { subjects: ['values'] },
  runs: [
    { name: 'with ZooKeeper', scenario: 'lesson-stale-zookeeper', seed: '1', modelOf: 'ZooKeeper' },
    { name: 'with etcd', scenario: 'lesson-stale-etcd', seed: '1' },
  ],
  sideBySide: true,
  steps: [
    {
      title: 'One server is lagging',
      waits: 'a write to be acknowledged',
      when: noted(/^c1 stored \{"result":true/),
      camera: { beforeMs: 100, afterMs: 40 },
      terms: [
        '*ZooKeeper* is a store like etcd, with a consensus protocol of its own. It calls its members servers.',
      ],
      text: 'A majority has x, and c1 has its acknowledgement. But the leader’s messages to the server that c2 uses are delayed. Now c2 reads x.',
      question: {
        prompt: 'What does c2 receive?',
        choices: ['x is there, immediately', 'x is there, after a wait', 'There is no x, immediately'],
        right: 2,
      },
      reveal: noted(/^c2 found/),
      outcome: 'c2 does not find x',
      answer:
        'A ZooKeeper server serves reads from its local state, without contacting the leader. That is allowed: each client sees changes in order, but not always the newest.',
      assert: {
        claim: 'c2 read after the write from c1 was acknowledged, and did not find x.',
        holds: ({ run, at, shown }) =>
          count(run, event('invoke'), at, shown) > 0 && noteAt(run, shown) === 'c2 found {"result":false}',
      },
    },
    {
      title: 'Sync, then read',
      waits: 'c2 to request a sync',
      when: requests(/sync/),
      camera: { beforeMs: 100, afterMs: 40 },
      text: 'c2 tries again. This time it first asks its server to catch up with the leader: ZooKeeper calls that sync.',
      question: {
        prompt: 'What happens this time?',
        choices: ['It waits, and then finds x', 'It finds x without any wait', 'It waits, but finds no x'],
        right: 0,
      },
      reveal: noted(/^c2 found/),
      outcome: 'c2 waits, and then finds x',
      answer: ({ run, at, shown }) =>
        t`The response takes ${between(run, at, shown)}, until the leader’s messages arrive. Then the read finds x. But a sync is no guarantee: a leader that has been replaced, and does not know it yet, can still answer it.`,
      assert: {
        claim: 'c2 found x, after the network had healed.',
        holds: ({ run, at, shown }) =>
          count(run, injected('heal'), at, shown) === 1 && noteAt(run, shown) === 'c2 found {"result":true}',
      },
    },
    {
      title: 'The same delay in etcd',
      run: 1,
      waits: 'c2 to read',
      when: requests(/^get x/),
      camera: { beforeMs: 150, afterMs: 40 },
      text: 'The second cluster is etcd. Here too, the write of x by c1 is acknowledged, and the leader’s messages to the server that c2 uses are delayed. c2 reads x with the default options.',
      question: {
        prompt: 'What does c2 receive?',
        choices: ['x is there, after a wait', 'x is there, immediately', 'There is no x, immediately'],
        right: 0,
      },
      reveal: itsReturn,
      outcome: 'c2 waits, and then finds x',
      answer: ({ run, at, shown }) =>
        t`Before every read, the follower asks the leader which index it must apply first. So the response takes ${between(run, at, shown)}, about as long as ZooKeeper’s sync. Unlike ZooKeeper’s, this leader first confirms with a majority that it still leads.`,
      assert: {
        claim: 'The follower sent a ReadIndex request, and c2 found x after the network had healed.',
        holds: ({ run, at, shown }) =>
          count(run, event('return'), -1, at) === 1 &&
          count(run, sent('MsgReadIndex'), at, shown) > 0 &&
          count(run, injected('heal'), at, shown) === 1 &&
          operationOf(run, at)?.response['value'] === '1',
      },
    },
  ],
  end: 'ZooKeeper’s default read is local and fast, but can be stale. A sync makes a stale read unlikely. etcd’s default read needs a round trip to a majority, and is guaranteed to be current.',
};

const manyGroups: Lesson = {
  id: 'multiraft',
  title: 'Multi-Raft: finishing an abandoned transaction',
  summary: 'How a transaction across ranges is decided when its client has failed.',
  shows: { subjects: ['ranges'] },
  runs: [
    {
      name: 'with many groups',
      scenario: 'recorded-multiraft-coordinators',
      seed: '1',
      durationMs: 4500,
      modelOf: 'TiKV',
    },
    { name: 'with etcd', scenario: 'lesson-transfer-etcd', seed: '1' },
  ],
  sideBySide: true,
  steps: [
    {
      title: 'A range is split',
      waits: 'the split request',
      when: requests(/split/),
      camera: { beforeMs: 60, afterMs: 20 },
      terms: [
        'A *range* is all keys between two keys. A *Raft group* is a set of members with one log and one leader.',
      ],
      text: 'As in TiKV and CockroachDB, the keys here are divided into ranges, and each range is a Raft group. The first range has grown, so c1, which manages range placement, requests a split.',
      question: {
        prompt: 'How does the new half get a leader?',
        choices: [
          'The leader of the first range leads them all',
          'c1 appoints one, as it manages placement',
          'Its replicas hold an election of their own',
        ],
        right: 2,
      },
      reveal: thereafter(itsReturn, logged(/^leads the ranges from .*"\w"/)),
      outcome: ({ run, shown }) => t`${laneNameAt(run, shown)} leads the new range`,
      answer: ({ run, shown }) =>
        t`${laneNameAt(run, shown)} has won the election. From now on the two halves have separate logs, and can move to different machines. So adding machines can increase write throughput.`,
      assert: {
        claim: 'A candidate requested votes in the new range.',
        holds: ({ run, at, shown }) => count(run, logged(/MsgVote of "\w"/), at, shown) > 0,
      },
    },
    {
      title: 'A lock is left behind',
      waits: 'a client to give up waiting',
      when: noted(/gave-up-on/),
      camera: { beforeMs: 450, afterMs: 30 },
      terms: [
        'A *transaction*, such as a transfer, changes several keys: all or none. A *rollback* cancels it.',
        'The request “status” asks for a transaction’s record, and “end” writes it.',
      ],
      text: ({ run, at }) =>
        t`A transfer locks two accounts, and commits by writing a commit record at the first one. ${noteAt(run, at).slice(0, 2)} has hit such a lock, and has checked ten times for the commit record. There is none.`,
      question: {
        prompt: 'What may it do?',
        choices: [
          'Write a rollback record in its place',
          'Remove the lock, and write nothing',
          'Only wait for the lock’s owner to return',
        ],
        right: 0,
      },
      reveal: thereafter(requests(/end/), itsReturn),
      outcome: 'The transfer is rolled back',
      answer:
        'Whichever record comes first in that range’s log wins, the commit or the rollback. If the other client resumes and tries to commit, its commit is rejected. TiKV waits until the lock’s TTL has expired before it rolls back.',
      assert: {
        claim: 'The transfer was rolled back, and every audit of the run found all the money.',
        holds: ({ run, shown }) =>
          /ts"?: ?0\b/.test(operationOf(run, shown)?.result ?? '') && run.info.verdict.passed,
      },
    },
    {
      title: 'A client fails in etcd',
      run: 1,
      waits: 'a client to fail',
      when: injected('partition'),
      camera: { beforeMs: 40, afterMs: 20 },
      shows: { subjects: ['values', 'log'], keys: ['a', 'b'] },
      text: 'The second cluster is etcd, with one Raft group for all keys. c1 has sent a transfer between two accounts, and is disconnected before it gets a response. Soon c2 reads both accounts.',
      question: {
        prompt: 'What does c2 see?',
        choices: [
          'A lock, which it has to clear',
          'All of the transfer, or none',
          'One account changed, one not',
        ],
        right: 1,
      },
      reveal: noted(/^c2 found/),
      outcome: 'c2 sees the whole transfer',
      answer:
        'The whole transfer is a single log entry. The cluster commits it without its client, so there is no lock to leave behind.',
      assert: {
        claim: 'c1 got no response. c2 found both accounts changed, with one request.',
        holds: ({ run, at, shown }) =>
          count(run, event('invoke'), -1, at) === 1 &&
          count(run, event('invoke'), at, shown) === 1 &&
          count(run, event('return'), -1, shown) === 1 &&
          /\b90\b.*\b110\b/.test(noteAt(run, shown)),
      },
    },
  ],
  end: 'Many Raft groups can spread their writes over more machines than one. The cost is that a transaction across ranges needs entries in several logs, where etcd needs one entry: see “npx detcd compare capacity”.',
};

const gossip: Lesson = {
  id: 'gossip',
  title: 'Gossip: detecting failures',
  summary: 'How machines detect a crash without a leader, as in Consul.',
  shows: { subjects: ['suspicions'], hidesClients: true },
  runs: [
    { name: 'with gossip', scenario: 'recorded-swim-death', seed: '1', modelOf: 'Consul' },
    { name: 'with etcd', scenario: 'lesson-death-etcd', seed: '1' },
  ],
  sideBySide: true,
  steps: [
    {
      title: 'No response',
      waits: 'a machine to crash',
      when: event('crash'),
      camera: { beforeMs: 1500, afterMs: 400 },
      terms: [
        'A *ping* asks a machine whether it is alive. To *gossip* is to pass news to a few random machines, which pass it on.',
      ],
      text: ({ run, at }) =>
        t`Every second, each machine pings one other machine. ${laneNameAt(run, at)} has just crashed, and will not respond to the next ping.`,
      question: {
        prompt: 'What happens next?',
        choices: [
          'The machine that pinged it declares it dead',
          'Others ping it too, and then it is suspected',
          'The others elect a leader, which then decides',
        ],
        right: 1,
      },
      reveal: logged(/is suspect/),
      outcome: ({ run, at, shown }) => t`${laneNameAt(run, shown)} suspects ${laneNameAt(run, at)}`,
      answer: ({ run, at, shown }) =>
        t`One lost ping proves little. Only when other machines get no response either does ${laneNameAt(run, shown)} suspect it, ${between(run, at, shown)} after the crash, and gossip that to the rest.`,
      assert: {
        claim: 'The suspected machine is the one that crashed.',
        holds: ({ run, at, shown }) =>
          run.trace.text(shown, 1).startsWith(`${nameOf(run, laneOf(run, at))} is`),
      },
    },
    {
      title: 'The suspicion is not refuted',
      waits: 'the suspicion to spread',
      when: logged(/is suspect/),
      camera: { beforeMs: 800, afterMs: 600 },
      text: 'A machine that is only slow would receive the suspicion and refute it. A crashed machine can’t.',
      question: {
        prompt: 'Which machine declares it dead?',
        choices: [
          'Any machine that has waited long enough',
          'A majority of the machines, by a vote',
          'Only the machine that suspected it first',
        ],
        right: 0,
      },
      reveal: logged(/is dead/),
      outcome: ({ run, shown }) =>
        t`${laneNameAt(run, shown)} declares ${laneNameAt(run, event('crash')(run, -1))} dead`,
      answer: ({ run, at, shown }) =>
        t`${laneNameAt(run, shown)} does, ${between(run, at, shown)} later. The other machines’ suspicions have shortened the wait. There is no vote, so this works without a majority. For the same reason, the two halves of a partitioned network each declare the other dead.`,
      assert: { claim: 'No machine was ever a leader.', holds: ({ run }) => becomes('leader')(run, -1) < 0 },
    },
    {
      title: 'The same crash in etcd',
      run: 1,
      waits: 'a machine to crash',
      when: event('crash'),
      camera: { beforeMs: 500, afterMs: 400 },
      shows: { subjects: ['suspicions', 'quorum', 'reads'], hidesClients: true },
      text: ({ run, at }) =>
        t`The second cluster is etcd. Its ${laneNameAt(run, at)} crashes at the same time.`,
      question: {
        prompt: 'Which machine declares it dead?',
        choices: ['The leader, after a timeout', 'A majority, by a vote', 'None of the members does'],
        right: 2,
      },
      reveal: (run, crash) =>
        sent(
          'MsgHeartbeat',
          (_, at) =>
            arg(run, at, 'send', 'to') === laneOf(run, crash) && nsOf(run, at) > nsOf(run, crash) + 6e9,
        )(run, crash),
      outcome: ({ run, at }) => t`${laneNameAt(run, at)} is still a member`,
      answer: ({ run, at, shown }) =>
        t`${between(run, at, shown)} later the leader still sends it heartbeats. It remains a member, and counts toward the quorum size, until an operator removes it.`,
      assert: {
        claim:
          'The same machine crashed at the same time in both runs. Gossip has declared it dead, while etcd’s leader still sends it heartbeats.',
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
  end: 'Gossip spreads news of a failure quickly, but machines can disagree. With an etcd lease, the cluster decides once for all clients, but needs a majority: “npx detcd compare detection” shows both.',
};

export const otherSystems: readonly Lesson[] = [sameFault, zookeeper, manyGroups, gossip];
