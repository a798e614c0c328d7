import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type NodeId, nodeId } from '../../../core/base/ids.ts';
import type { RawNode } from '../../../core/raft/node.ts';
import { firstMemberId, WideIds } from '../../../core/serve/config/member_config.ts';
import { ProposalIds, proposalPrefix, Proposer } from '../../../core/server/pending.ts';
import { decodeRaftRequest } from '../api/codecs.ts';
import { runs } from '../../support/runs.ts';

describe('a member’s proposal id prefix', () => {
  it('is unique if at least one of every two members knows the other', async () => {
    const ports = fc.uniqueArray(fc.nat(), { minLength: 2, maxLength: 7 });
    await fc.assert(
      fc.property(ports, fc.iterator(fc.boolean(), { minLength: Infinity }), (all, knows) => {
        const table = new WideIds();
        const members = all.map((port) => table.local(firstMemberId([`http://m:${port}`], 'token')));
        const known = members.map((member) => new Set([member]));
        // Choose which members know of each other. A member always knows those that joined before it, and
        // only sometimes knows those that joined later.
        for (let later = 1; later < members.length; later++) {
          for (let earlier = 0; earlier < later; earlier++) {
            known[later]?.add(members[earlier] as NodeId);
            if (knows.next().value === true) known[earlier]?.add(members[later] as NodeId);
          }
        }
        const prefixes = members.map((member, i) => proposalPrefix(member, [...(known[i] ?? [])]));
        expect(new Set(prefixes).size).toBe(members.length);
      }),
      { numRuns: runs(200, 20_000) },
    );
  });

  it('differs for ids with equal low bits, and is fixed for small ids', () => {
    const table = new WideIds();
    const [a, b] = [table.local(0xaaaa_5555_1234_7abcn), table.local(0xbbbb_6666_1234_7abcn)];
    expect(a % 64).toBe(b % 64);
    expect(proposalPrefix(a, [])).toBe(proposalPrefix(b, []));
    expect(proposalPrefix(a, [a, b])).not.toBe(proposalPrefix(b, [a, b]));
    expect([1, 2, 63].map((id) => proposalPrefix(nodeId(id), [nodeId(1), nodeId(2)]))).toEqual([8, 16, 504]);
  });
});

describe('proposal ids', () => {
  it('increase with time, are unique, stay below 2^53, and change prefix when the membership changes', () => {
    const table = new WideIds();
    const [a, b] = [table.local(0xaaaa_5555_1234_7abcn), table.local(0xbbbb_6666_1234_7abcn)];
    let members = [{ id: a }];
    const made = new ProposalIds(a, () => members);
    const early = [made.next(5_000_000), made.next(5_000_000), made.next(9_000_000)];
    expect(early[1]).toBe((early[0] as number) + 1);
    expect(early[2]).toBe((early[0] as number) + 4000);
    members = [{ id: a }, { id: b }];
    const late = made.next(10_000_000);
    expect(Math.floor(late / 2 ** 44)).toBe(proposalPrefix(a, [a, b]));
    expect(late % 2 ** 44).toBe(10_000);
    const last = new ProposalIds(nodeId(63), () => []).next(Number.MAX_SAFE_INTEGER);
    expect(last).toBeLessThan(2 ** 53);
  });
});

it('a proposed txn is flagged as34 if an etcd 3.4 member may apply it', () => {
  const proposed: Uint8Array[] = [];
  const node = { leader: nodeId(1), propose: (data: Uint8Array) => void proposed.push(data) };
  const txn = { compare: [], success: [], failure: [] };
  for (const isMixedCluster of [false, true]) {
    const proposer = new Proposer(
      nodeId(1),
      () => [],
      () => isMixedCluster,
    );
    proposer.propose({ kind: 'txn', txn }, null, null, 0);
    proposer.flush(node as unknown as RawNode, 0);
  }
  expect(proposed.map((data) => decodeRaftRequest(data).header.as34)).toEqual([undefined, true]);
});
