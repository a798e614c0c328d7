import { describe, expect, it } from 'vitest';
import { nsPerMs, nsPerSecond } from '../../core/limits.ts';
import { mixedRegisters, registers } from '../../scenarios/workloads/registers.ts';
import { type OpenRun, openRun } from '../../sim/etcd/run.ts';
import { finale } from '../../sim/etcd/finale.ts';
import { troubled } from './one_trouble.ts';

const calm = troubled(
  function* () {
    // Nothing goes wrong by itself.
  },
  { durationMs: 20_000, clients: 1, workload: registers({ ...mixedRegisters, pauseMeanMs: 300 }) },
);

/** A follower's commit index is made to look as if it stood still, from 2 s on. */
function standingStill(meanwhile: (run: OpenRun, member: number) => void): readonly string[] {
  const run = openRun({ scenario: calm, seed: '1' });
  run.runUntil(2 * nsPerSecond);
  const { cluster } = run;
  const follower = cluster.processes.find(({ member }) => member?.role === 'follower');
  if (!follower?.member) throw new Error('nobody follows');
  Object.defineProperty(follower.member, 'commitIndex', { value: follower.member.commitIndex });
  meanwhile(run, follower.number);
  run.runUntil(13 * nsPerSecond);
  return cluster.violations.filter(({ invariant }) => invariant === 'duties').map(({ sentence }) => sentence);
}

describe('a member that does not get on', () => {
  it('is found after ten seconds', () => {
    const found = standingStill(() => undefined);
    expect(found).toHaveLength(1);
    expect(found[0]).toMatch(/^for 10 s n\d knows \d+ entries to be committed, and its leader knows more$/);
  });

  it('is excused by what stands in its way, for as long as that does', () => {
    const stall = ({ cluster }: OpenRun, member: number): unknown =>
      cluster.intervene({ kind: 'diskStall', member });
    expect(standingStill(stall)).toEqual([]);
  });
});

it('a leader without a quorum need not step down as long as old answers come once more', () => {
  const run = openRun({ scenario: calm, seed: '1' });
  run.runUntil(2 * nsPerSecond);
  const { cluster } = run;
  const leader = cluster.leader();
  const others = cluster.members.filter((member) => member !== leader);
  for (const member of others) cluster.intervene({ kind: 'pause', member });
  for (let ms = 2500; ms < 7000; ms += 500) {
    run.runUntil(ms * nsPerMs);
    for (const from of others)
      cluster.intervene({
        kind: 'forge',
        from,
        to: leader,
        type: 'MsgHeartbeatResp',
        last: 1,
        reaches: leader,
        percent: 100,
      });
  }
  expect(cluster.believesToLead(leader)).toBe(true);
  expect(cluster.violations).toEqual([]);
});

it('a watch that falls silent is told at the end', () => {
  const run = openRun({ scenario: calm, seed: '1' });
  const { cluster } = run;
  const [client] = cluster.clients;
  cluster.intervene({ kind: 'call', client: 1, request: { kind: 'watch', key: '', prefix: true } });
  run.runUntil(2 * nsPerSecond);
  // What comes on its streams is lost from now on, and no connection ends.
  Object.defineProperty(client, 'frame', { value: () => undefined });
  expect(finale(cluster).diverged).toMatch(/^watch 1 of c1 fell silent: it never heard of revision \d+$/);
});
