/**
 * A lesson's run shows one side of each rule. These tests show the other side, so that a rule which only
 * happens to fit its run fails here.
 */
import { describe, expect, it } from 'vitest';
import type { FaultAction } from '../../../sim/faults/schedule.ts';
import type { ClientCall } from '../../../sim/services/etcd/faults/client.ts';
import { Kind } from '../../../sim/trace/kinds.ts';
import { Status } from '../../../viz/model/operations.ts';
import { idle, Player } from '../live/player.ts';

const cluster = (members: number): Player => {
  const player = new Player({ ...idle, options: { ...idle.options, members } });
  player.wait(1500);
  return player;
};

function inject(player: Player, waitMs: number, ...actions: readonly object[]): void {
  expect(player.act(actions as FaultAction[]).done).toBe(actions.length);
  player.wait(waitMs);
}

function call(player: Player, request: ClientCall, waitMs = 300) {
  inject(player, waitMs, { kind: 'call', client: 1, request });
  const { operations } = player.model;
  return operations.at(operations.length - 1);
}

const put = (player: Player, value: string, waitMs?: number) =>
  call(player, { kind: 'put', key: 'x', value, via: player.leader }, waitMs);
const stateOf = ({ model }: Player, member: number) => model.facts.stateAt(member, model.trace.length - 1);
const followersOf = ({ model, leader }: Player): number[] =>
  model.members.flatMap(({ id }) => (id === leader ? [] : id));
const refusalsOf = ({ model: { facts, trace } }: Player) =>
  Array.from({ length: trace.length }, (_, event) => facts.refusalAt(event) ?? []).flat();

describe('the other side of a rule', { tags: 'slow' }, () => {
  it('wal: a flipped bit in a synced record is not cut off, and stops the member', () => {
    const player = cluster(1);
    put(player, '1');
    const { trace } = player.model;
    const isOfWal = (event: number): boolean =>
      trace.kinds[event] === Kind.write && trace.text(event, 0).endsWith('.wal');
    const write = trace.kinds.findLastIndex((_, event) => isOfWal(event) && trace.arg(event, 2) > 40);
    inject(player, 10, { kind: 'crash', member: 1, mode: 'keep' });
    inject(player, 10, {
      kind: 'diskRot',
      member: 1,
      file: trace.text(write, 0),
      bits: [8 * (trace.arg(write, 1) + 30)],
    });
    inject(player, 3000, { kind: 'restart', member: 1 });
    expect(player.model.facts.lifeOf(1).gaps.at(-1)).toMatchObject({
      kind: 'failed',
      reason: expect.stringMatching(/crc/i),
    });
  });

  it('wal: an entry whose commit index was synced is applied before any election', () => {
    const player = cluster(1);
    put(player, '1', 10);
    const { lastIndex } = stateOf(player, 1);
    put(player, '2', 10);
    inject(player, 10, { kind: 'crash', member: 1, mode: 'drop' });
    inject(player, 100, { kind: 'restart', member: 1 });
    expect(stateOf(player, 1)).toMatchObject({
      role: 'follower',
      applied: lastIndex,
      lastIndex: (lastIndex ?? 0) + 1,
    });
  });

  it('replication: one acknowledgement of two does not commit while the leader’s own sync is pending', () => {
    const player = cluster(3);
    const { leader } = player;
    const { commit } = stateOf(player, leader);
    inject(player, 1, ...player.replicateOnly(followersOf(player).slice(0, 1)), {
      kind: 'diskStall',
      member: leader,
    });
    put(player, '1', 50);
    expect(stateOf(player, leader).commit).toBe(commit);
    inject(player, 50, { kind: 'diskRelease', member: leader });
    expect(stateOf(player, leader).commit).toBe((commit ?? 0) + 1);
  });

  it('log-conflict: with the same last term, the shorter log loses and the longer one wins', () => {
    const player = cluster(3);
    const [{ leader }, [longer = 0, shorter = 0]] = [player, followersOf(player)];
    inject(player, 1, ...player.replicateOnly([longer]));
    put(player, '1');
    inject(player, 1, { kind: 'crash', member: leader, mode: 'drop' });
    // The first timeout only ends the longer log's trust in the dead leader, because its requests are lost.
    inject(
      player,
      20,
      { kind: 'partition', from: [longer], to: [shorter] },
      { kind: 'electionTimeout', member: longer },
    );
    inject(player, 3000, { kind: 'heal' }, { kind: 'electionTimeout', member: shorter });
    expect(refusalsOf(player)).toContainEqual(
      expect.objectContaining({ from: shorter, reason: expect.objectContaining({ kind: 'longerLog' }) }),
    );
    expect(player.leader).toBe(longer);
  });

  it('majority: half of the members are too few, and a write without a response may still be stored', () => {
    const player = cluster(4);

    inject(player, 1, ...player.replicateOnly(followersOf(player).slice(0, 1)));
    expect(put(player, '1', 10_000).status).not.toBe(Status.ok);
    inject(player, 500, { kind: 'heal' });
    expect(call(player, { kind: 'get', key: 'x' }).response['value']).toBe('1');
  });

  it('mvcc: a compaction keeps its own revision, and deleting no key adds none', () => {
    const player = cluster(1);
    for (const value of ['1', '2', '3']) put(player, value);
    call(player, { kind: 'compact', revision: 3 });
    expect(call(player, { kind: 'get', key: 'x', revision: 3 }).result).toBe('= 2');
    expect(call(player, { kind: 'get', key: 'x', revision: 2 }).status).not.toBe(Status.ok);
    call(player, { kind: 'delete', key: 'y' });
    expect(stateOf(player, 1).revision).toBe(4);
  });

  it('read-index: an isolated member serves a serializable read, with its old value', () => {
    const player = cluster(3);
    const [via = 0, other = 0] = followersOf(player);
    put(player, '1');
    inject(player, 1, { kind: 'partition', from: [player.leader, other], to: [via] });
    put(player, '2');
    expect(call(player, { kind: 'get', key: 'x', serializable: true, via }).result).toBe('= 1');
  });

  it('lease: a new leader restarts the TTL, so the key outlives it', () => {
    const player = cluster(3);
    call(player, { kind: 'grant', lease: 1, ttlSeconds: 5, keep: false });
    call(player, { kind: 'put', key: 'x', value: '1', lease: 1 }, 3000);
    inject(player, 4000, { kind: 'crash', member: player.leader, mode: 'drop' });
    const read = () => call(player, { kind: 'get', key: 'x', via: player.leader }).response['value'] ?? null;
    expect(read()).toBe('1');
    player.wait(6000);
    expect(read()).toBeNull();
  });
});
