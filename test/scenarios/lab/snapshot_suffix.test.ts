import { describe, expect, it } from 'vitest';
import { SnapshotSuffixCheck } from '../../../scenarios/lab/snapshot_suffix.ts';
import type { StructuredMessage } from '../../../sim/base/message.ts';
import { Replica } from '../../../sim/checkers/consensus/published_state.ts';
import { runScenario } from '../../../sim/run/run.ts';
import type { ServiceContext } from '../../../sim/run/scenario/service.ts';
import { requestOf } from './in_process.ts';
import { mutants } from './mutants.ts';
import { edited, referenceSource } from './reference.ts';

function publish(replica: Replica, snapshotIndex: number, terms: readonly number[]): void {
  const entries = terms.map((term) => ({ term }));
  replica.term = 3;
  replica.hasLog = true;
  replica.log.snapshotIndex = snapshotIndex;
  replica.log.replace(snapshotIndex + 1, entries, () => 0);
}

describe('in term 3, with a snapshot of the terms 1 and 2, a follower that', () => {
  it.for([
    ['keeps a matching suffix', [1, 2, 3], [3], []],
    ['discards a matching suffix', [1, 2, 3], [], ['lab/suffix-discarded']],
    ['keeps a conflicting suffix', [1, 1, 1], [1], ['lab/suffix-kept']],
    ['discards a conflicting suffix', [1, 1, 1], [], []],
    ['has no suffix', [1, 1], [], []],
    ['replaces a conflict inside the snapshot in the same event', [1, 1, 1], [3], []],
    ['replaces a conflict after the snapshot in the same event', [1, 2, 2, 2], [3], []],
  ] as const)('%s', ([, before, after, expected]) => {
    const reported: string[] = [];
    const report = (_: unknown, { messageId }: StructuredMessage) => reported.push(messageId);
    const world = { violations: [], nameOf: String, report, endFaultsEarly() {} };
    const check = new SnapshotSuffixCheck({ world } as unknown as ServiceContext);
    const [leader, follower] = [new Replica(1), new Replica(2)];
    publish(leader, 0, [1, 2, 3]);
    leader.commitIndex = 2;
    publish(follower, 0, before);
    check.update([leader, follower]);
    publish(follower, 2, after);
    check.update([leader, follower]);
    expect(reported).toEqual(expected);
  });
});

it.for([
  ['snapshot-over-match', 'snapshot-discards-log', 'lab/suffix-discarded'],
  ['snapshot-over-conflict', 'snapshot-keeps-conflict', 'lab/suffix-kept'],
] as const)('%s alone finds %s, and passes the reference', { tags: 'long' }, ([strategy, id, messageId]) => {
  const mutant = edited(mutants.find((each) => each.id === id)?.edits ?? []);
  for (const seed of [1, 2]) {
    const request = requestOf(mutant, 'snapshots', seed);
    const scenario = { ...request.scenario, durationMs: 40_000, nemesis: { strategies: [strategy] } };
    const { verdict, digest, faultSchedule } = runScenario({ ...request, scenario }).info;
    expect(verdict.violations[0]).toMatchObject({ id: 'lab/snapshot-suffix', messageId });
    expect(runScenario({ ...request, scenario, faultSchedule }).info.digest).toBe(digest);
    const correct = { ...requestOf(referenceSource, 'snapshots', seed), durationMs: 40_000, faultSchedule };
    expect(runScenario(correct).info.verdict).toMatchObject({ passed: true, violations: [] });
  }
});
