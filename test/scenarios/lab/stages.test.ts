import { describe, expect, it } from 'vitest';
import { labStage } from '../../../scenarios/lab/api.ts';
import { type StageName, stageNames } from '../../../scenarios/lab/stages.ts';
import { runScenario } from '../../../sim/run/run.ts';
import { designs } from './designs.ts';
import { programOf, requestOf, runWithoutFaults } from './in_process.ts';
import { mutants } from './mutants.ts';
import { type Edit, edited, readSkeleton, referenceSource } from './reference.ts';

it('the skeleton fails the first stage, and is sent to its guide', () => {
  const [violation] = runScenario(requestOf(readSkeleton(), 'elections')).info.verdict.violations;
  expect(violation).toMatchObject({ id: 'lab/election', messageId: 'lab/no-election' });
  expect(violation?.details.at(-1)?.fields).toEqual({ guide: 'guides/1-elections.md' });
});

it.for(stageNames)('the reference solution passes a short run of %s', { tags: 'slow' }, (stage) => {
  const { verdict } = runScenario({ ...requestOf(referenceSource, stage), durationMs: 3000 }).info;
  expect(verdict).toMatchObject({ passed: true, violations: [] });
});

it('a replay repeats the partition of the recovery phase', { tags: 'long' }, () => {
  const request = requestOf(referenceSource, 'snapshots', 2);
  const { digest, faultSchedule } = runScenario(request).info;
  expect(runScenario({ ...request, faultSchedule }).info.digest).toBe(digest);
});

it('every mutant and every design applies to the reference solution, and compiles', () => {
  expect(new Set(mutants.map(({ id }) => id)).size).toBe(mutants.length);
  for (const { edits } of [...mutants, ...designs]) expect(programOf(edited(edits))).toBeTypeOf('function');
});

it('an unknown stage is a usage error', () => {
  expect(() => labStage('voting' as StageName, () => ({}))).toThrow(/expected one of elections, .*"voting"/);
});

/** Solutions that the consensus checks accept, each with the message of the stage's own check. */
const shortcuts: readonly (readonly [title: string, StageName, messageId: string, Edit])[] = [
  ['publishes no vote', 'elections', 'lab/not-published', ['({ role, term, vote,', '({ role, term,']],
  ['publishes no commit index', 'replication', 'lab/not-published', ['log, commitIndex,', 'log,']],
  [
    'sends heartbeats too seldom',
    'elections',
    'lab/leader-changes',
    ['heartbeatMs = 100', 'heartbeatMs = 900'],
  ],
  [
    'holds only one election',
    'elections',
    'lab/no-leader',
    ['function startElection() {', 'function startElection() { if (term > 0) return;'],
  ],
  ['needs every member to commit', 'replication', 'lab/no-response', ['[majority - 1]', '[peers.length]']],
  [
    'commits only on the leader',
    'replication',
    'lab/lagging',
    ['leaderCommit: commitIndex', 'leaderCommit: 0'],
  ],
  [
    'responds without using its log',
    'replication',
    'lab/no-commands',
    ['putEntry(lastIndex() + 1, { term, command });', 'return respond(command.value);'],
  ],
  [
    'refuses what it commits',
    'replication',
    'lab/refused-but-committed',
    ['waiting.set(lastIndex(), { term, respond });', "if (command.key === 'a') respond(refused); $&"],
  ],
  [
    'responds with anything',
    'replication',
    'lab/wrong-response',
    ['? response : refused', "? 'ok' : refused"],
  ],
  [
    'publishes a placeholder',
    'replication',
    'lab/placeholder',
    ['log, commitIndex, snapshotIndex: snapshot.index', 'log: [{ term: 0 }], commitIndex: 0'],
  ],
  [
    'has no sessions',
    'clients',
    'lab/applied-twice',
    ['store.sessions[client] = { sequence, response };', "if (op === 'put') $&"],
  ],
  ['forgets its responses', 'clients', 'lab/responses-differ', ['return session.response;', "return '';"]],
  ['takes no snapshots', 'snapshots', 'lab/log-too-long', ['PerSnapshot = 30', 'PerSnapshot = Infinity']],
  [
    'never frees its disk',
    'snapshots',
    'lab/disk-too-large',
    ['records.replace([', '((all) => all.forEach(records.append))(['],
  ],
  [
    'never sends a snapshot',
    'snapshots',
    'lab/lagging',
    [
      "send(peer, { type: 'InstallSnapshot', term, snapshot });",
      "send(peer, { type: 'AppendEntries', term, prevLogIndex: Infinity, prevLogTerm: 0 });",
    ],
  ],
];

describe('without any fault of the nemesis, a stage fails a solution that', () => {
  for (const [title, stage, messageId, [from, to]] of shortcuts)
    it(title, { tags: stage === 'elections' ? [] : 'long' }, () => {
      const source = edited([[from, to.replace('$&', () => from)]]);
      const [violation] = runWithoutFaults(source, stage, 5000).verdict.violations;
      expect(violation?.messageId).toBe(messageId);
      expect(violation?.details.at(-2)?.messageId).toMatch(/^lab-rule\//);
    });

  it('ignores appends', { tags: 'long' }, () => {
    const source = edited([['before + value', 'before']]);
    expect(runWithoutFaults(source, 'clients').verdict.violations[0]?.id).toBe('history/linearizability');
  });
});
