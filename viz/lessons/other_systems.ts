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
      terms: ['*Redis* is another store. Its *Sentinel* replaces failed leaders.'],
      text: 'In both clusters, c1 and the leader are partitioned. c1 writes x.',
      question: {
        prompt: 'Does etcd acknowledge it?',
        choices: ['No: c1 times out', 'Yes, once synced', 'Yes, at once'],
        right: 0,
      },
      reveal: noted(/^c1 stored/),
      outcome: 'etcd does not acknowledge x',
      answer: ({ run, at }) =>
        t`Without a majority, the write times out. ${nameOf(run, leaderAt(run, at))} also steps down: that is etcd’s *CheckQuorum*, which the paper lacks.`,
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
        prompt: 'How does it respond?',
        choices: ['It waits for a replica', 'With an error', 'With success'],
        right: 2,
      },
      reveal: noted(/^c1 stored/),
      outcome: 'Redis acknowledges x',
      answer: ({ run, at, shown }) =>
        t`c1 gets its acknowledgement after ${between(run, at, shown)}. The primary replicates asynchronously, so no other machine has x.`,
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
      text: 'The other side has chosen a new primary. The partition heals, and c2 reads x.',
      question: {
        prompt: 'Does c2 find it?',
        choices: ['No: x is discarded', 'Yes: the data is merged', 'Yes: it was acknowledged'],
        right: 0,
      },
      reveal: noted(/^c2 found/),
      outcome: 'The acknowledged write is lost',
      answer:
        'The old primary replaces its data with the new one’s. The acknowledged x is lost. The setting min-replicas-to-write only limits such losses.',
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
      terms: ['*ZooKeeper* is a store like etcd, with its own protocol.'],
      text: 'c1 has written x. c2 reads it from a server that lags behind.',
      question: {
        prompt: 'What does c2 receive?',
        choices: ['x, immediately', 'x, after a wait', 'No x, immediately'],
        right: 2,
      },
      reveal: noted(/^c2 found/),
      outcome: 'c2 does not find x',
      answer:
        'A ZooKeeper server reads its own copy. Each client sees changes in order, but not always the newest.',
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
      text: 'c2 first asks its server to catch up with the leader. ZooKeeper calls that sync.',
      question: {
        prompt: 'What does c2 receive now?',
        choices: ['x, after a wait', 'x, immediately', 'No x, after a wait'],
        right: 0,
      },
      reveal: noted(/^c2 found/),
      outcome: 'c2 waits, and then finds x',
      answer: ({ run, at, shown }) =>
        t`It finds x after ${between(run, at, shown)}. But sync is no guarantee: a deposed leader can still answer it.`,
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
      text: 'In etcd, the follower lags in the same way. c2 reads x with the default options.',
      question: {
        prompt: 'What does c2 receive?',
        choices: ['x, after a wait', 'x, immediately', 'No x, immediately'],
        right: 0,
      },
      reveal: itsReturn,
      outcome: 'c2 waits, and then finds x',
      answer: ({ run, at, shown }) =>
        t`ReadIndex takes ${between(run, at, shown)}, about as long as sync. Unlike ZooKeeper’s, this leader first confirms with a majority that it still leads.`,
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
      text: 'As in TiKV, each *range* of keys is a *Raft group* with its own log. c1 splits a range.',
      question: {
        prompt: 'How does the new half get a leader?',
        choices: ['It shares the old one', 'c1 appoints one', 'It holds an election'],
        right: 2,
      },
      reveal: thereafter(itsReturn, logged(/^leads the ranges from .*"\w"/)),
      outcome: ({ run, shown }) => t`${laneNameAt(run, shown)} leads the new range`,
      answer: ({ run, shown }) =>
        t`${laneNameAt(run, shown)} has won the election. The halves can now move to different machines, which increases write throughput.`,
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
      text: ({ run, at }) =>
        t`A transfer locks its accounts, and commits with one record. ${noteAt(run, at).slice(0, 2)} finds a lock, but no such record.`,
      question: {
        prompt: 'What may it do?',
        choices: ['Record a cancellation', 'Just remove the lock', 'Only wait'],
        right: 0,
      },
      reveal: thereafter(requests(/end/), itsReturn),
      outcome: 'The transfer is rolled back',
      answer:
        'It writes a *rollback* record, with the request “end”. The first record in the log wins, so a late commit is rejected.',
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
      text: 'etcd has one Raft group. c1 sends a transfer, and is disconnected. c2 reads both accounts.',
      question: {
        prompt: 'What does c2 see?',
        choices: ['A lock to clear', 'All or nothing', 'Half of the transfer'],
        right: 1,
      },
      reveal: noted(/^c2 found/),
      outcome: 'c2 sees the whole transfer',
      answer: 'The whole transfer is a single log entry. It commits without its client, and leaves no lock.',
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
      terms: ['A *ping* asks whether a machine is alive. *Gossip* spreads news to random machines.'],
      text: ({ run, at }) => t`${laneNameAt(run, at)} has crashed, and will miss a ping.`,
      question: {
        prompt: 'What happens next?',
        choices: ['It is declared dead', 'Others ping it too', 'A leader decides'],
        right: 1,
      },
      reveal: logged(/is suspect/),
      outcome: ({ run, at, shown }) => t`${laneNameAt(run, shown)} suspects ${laneNameAt(run, at)}`,
      answer: ({ run, at, shown }) =>
        t`One lost ping proves little. When others fail too, ${laneNameAt(run, shown)} gossips a suspicion, ${between(run, at, shown)} after the crash.`,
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
      text: 'A slow machine would refute the suspicion. A crashed machine can’t.',
      question: {
        prompt: 'Which machine declares it dead?',
        choices: ['Any that waited long enough', 'A majority, by a vote', 'Only the first to suspect it'],
        right: 0,
      },
      reveal: logged(/is dead/),
      outcome: ({ run, shown }) =>
        t`${laneNameAt(run, shown)} declares ${laneNameAt(run, event('crash')(run, -1))} dead`,
      answer: ({ run, at, shown }) =>
        t`${laneNameAt(run, shown)} does, ${between(run, at, shown)} later. There is no vote, so both sides of a partition would declare each other dead.`,
      assert: { claim: 'No machine was ever a leader.', holds: ({ run }) => becomes('leader')(run, -1) < 0 },
    },
    {
      title: 'The same crash in etcd',
      run: 1,
      waits: 'a machine to crash',
      when: event('crash'),
      camera: { beforeMs: 500, afterMs: 400 },
      shows: { subjects: ['suspicions', 'quorum', 'reads'], hidesClients: true },
      text: ({ run, at }) => t`In etcd, ${laneNameAt(run, at)} crashes at the same time.`,
      question: {
        prompt: 'Which machine declares it dead?',
        choices: ['The leader', 'A majority, by a vote', 'No member'],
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
        t`${between(run, at, shown)} later the leader still sends it heartbeats. It counts toward the quorum until an operator removes it.`,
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
