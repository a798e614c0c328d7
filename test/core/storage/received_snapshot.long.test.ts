import { describe, expect, it } from 'vitest';
import { RandomStream } from '../../../sim/world/random.ts';
import { isThorough, runs } from '../../support/runs.ts';
import { Follower, makeLeader, type SentSnapshot } from './follower.ts';
import { modes, emptyFollowerCoverage, searchFollower, tryFollowerCrash } from './follower_search.ts';

const leader = makeLeader(72, 'leader');

function snapshotAt(index: number): SentSnapshot {
  const found = leader.snapshots.find((snapshot) => snapshot.index === index);
  if (found === undefined) throw new Error(`there is no snapshot of ${index}`);
  return found;
}

interface SnapshotCase {
  readonly name: string;
  /**
   * The follower's expected last log index at the end. `installs` is the number of snapshots that it is
   * expected to install.
   */
  readonly end: number;
  readonly installs: number;
  readonly play: (follower: Follower) => void;
}

function grow(follower: Follower, to: number): void {
  follower.append(to - follower.lastIndex, to);
  follower.node.single.completeSyncs();
}

/**
 * Returns a test case in which the leader's snapshot arrives while the follower is saving its own snapshot of
 * entry 15, after `completions` of that save's syncs have completed.
 */
function duringLocalSnapshot(completions: number): SnapshotCase {
  return {
    name: `while saving a local snapshot, ${completions} syncs into it`,
    end: 30,
    installs: 1,
    play(follower) {
      follower.append(12, 15);
      const { single } = follower.node;
      for (let i = 0; i < completions; i++) single.completeSync();
      follower.receive(snapshotAt(30));
    },
  };
}

const cases: readonly SnapshotCase[] = [
  { name: 'once', end: 30, installs: 1, play: (follower) => follower.receive(snapshotAt(30)) },
  {
    name: 'by a member with both committed and uncommitted entries',
    end: 30,
    installs: 1,
    play(follower) {
      grow(follower, 20);
      follower.append(8, 22);
      follower.node.commitBackend();
      follower.receive(snapshotAt(30));
    },
  },
  {
    name: 'twice, and again after it is installed',
    end: 30,
    installs: 1,
    play(follower) {
      follower.receive(snapshotAt(30));
      follower.receive(snapshotAt(30));
      follower.node.single.completeSyncs();
      follower.receive(snapshotAt(30));
    },
  },
  {
    name: 'when it is older than the state',
    end: 30,
    installs: 0,
    play(follower) {
      grow(follower, 30);
      follower.receive(snapshotAt(12));
    },
  },
  {
    name: 'two at once, the older first',
    end: 36,
    installs: 2,
    play(follower) {
      follower.receive(snapshotAt(30));
      follower.receive(snapshotAt(36));
    },
  },
  {
    name: 'two at once, the newer first',
    end: 36,
    installs: 1,
    play(follower) {
      follower.receive(snapshotAt(36));
      follower.receive(snapshotAt(30));
    },
  },
  {
    name: 'in chunks, with a newer one arriving in between',
    end: 36,
    installs: 1,
    play(follower) {
      follower.receiveInPieces(snapshotAt(30), () => follower.receive(snapshotAt(36)));
    },
  },
  {
    name: 'in chunks, with the log growing in between',
    end: 30,
    installs: 1,
    play(follower) {
      follower.receiveInPieces(snapshotAt(30), () => grow(follower, 20));
    },
  },
  ...[0, 1, 2, 4, 5, 6, 7, 8].map(duringLocalSnapshot),
];

describe('a snapshot is received', () => {
  it.each(cases)(
    '$name: it is installed atomically at every crash point',
    ({ name, end, installs, play }) => {
      const follower = new Follower(leader);
      follower.node.single.completeSyncs();
      follower.node.crashPointEvery = isThorough ? 1 : 4;
      play(follower);
      follower.node.single.completeSyncs();
      expect(follower.node.single.failures).toEqual([]);
      expect(follower.node.state).toBe(leader.reference.at(end));
      expect(follower.node.installs).toBe(installs);
      const random = new RandomStream(name);
      const seen = emptyFollowerCoverage();
      for (const crashPoint of follower.node.crashPoints) {
        for (const mode of isThorough ? modes : [random.pick(modes)]) {
          tryFollowerCrash(leader, crashPoint, mode, random, runs(0, 1), seen);
        }
      }
      expect(seen.restarts).toBeGreaterThan(3);
    },
  );

  it.each([
    ['no bytes', () => new Uint8Array(0)],
    ['half of a database', (database: Uint8Array) => database.subarray(0, database.length / 2)],
    ['other bytes', (database: Uint8Array) => database.map((byte) => byte ^ 0x55)],
  ])('with %s: it is discarded, and a complete one is accepted later', (_what, spoil) => {
    const follower = new Follower(leader);
    follower.node.single.completeSyncs();
    const sent = snapshotAt(30);
    follower.receive({ ...sent, database: spoil(sent.database) });
    follower.receiveInPieces({ ...sent, database: spoil(sent.database) });
    expect(follower.transferResults).toEqual([expect.stringMatching(/./)]);
    const snapFiles = (): readonly string[] =>
      follower.node.single.disk.list('member/snap').filter((name) => name.includes('.snap.db'));
    expect(snapFiles()).toEqual([]);
    follower.node.single.completeSyncs();
    expect(follower.node.single.failures).toEqual([]);
    expect(follower.node.installs).toBe(0);
    follower.receive(sent);
    follower.node.single.completeSyncs();
    expect(follower.node.installs).toBe(1);
    expect(follower.node.state).toBe(leader.reference.at(30));
  });

  it('at any point of a random run', () => {
    const seen = emptyFollowerCoverage();
    for (let run = 1; run <= runs(3, 15); run++) {
      searchFollower(leader, new RandomStream(`follower ${run}`), runs(9, 30), 1, seen);
    }
    for (const [kind, count] of Object.entries(seen)) expect.soft(count, kind).toBeGreaterThan(0);
  });
});
