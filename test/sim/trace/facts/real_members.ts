/** Compares the reader with the simulator's own members, by running a scenario a second time. */
import { expect } from 'vitest';
import { firstIndex, lastIndex } from '../../../../core/raft/log.ts';
import { entryRequests } from '../../../../core/server/apply.ts';
import { openRun, type RunRequest, runScenario } from '../../../../sim/run/run.ts';
import type { MemberProcess } from '../../../../sim/services/etcd/builtin/member/process.ts';
import { trialBoot } from '../../../../sim/services/etcd/builtin/member/trial_boot.ts';
import { clusterOf } from '../../../../sim/services/etcd/service.ts';
import { type MemberState, TraceFacts } from '../../../../sim/trace/facts/facts.ts';
import type { OperationPath, PathStep } from '../../../../sim/trace/facts/paths.ts';
import { eventsOfKind } from '../../../../sim/trace/trace.ts';
import { diskAfterCrash } from '../../../../sim/world/disk/image.ts';
import { RandomStream } from '../../../../sim/world/random.ts';

const termIn = ({ log }: MemberState, index: number) =>
  log?.find((run) => run.firstIndex <= index && index <= run.lastIndex)?.term;

/** Returns what the member would recover after a power loss, or after a start if `mode` is `keep`. */
function recover({ disk, config, startedWith }: MemberProcess, mode: 'drop' | 'keep') {
  const random = new RandomStream('test');
  return trialBoot(diskAfterCrash(disk, mode, random), random, { ...config, bugs: startedWith });
}

function expectState(state: MemberState, process: MemberProcess, isAfterCrash: boolean, at: string): void {
  const { member, paused, disk } = process;
  const status = member === null ? 'down' : paused ? 'paused' : 'up';
  expect(state.status === 'notStarted' ? 'down' : state.status, at).toBe(status);
  expect(state.isDiskLying, at).toBe(disk.faults.lyingSync);
  const found = recover(process, 'drop');
  // Only a disk fault makes anything unknown.
  if (disk.faultsHit === 0 && member !== null) expect(state.durable, at).not.toBeNull();
  if (state.durable !== null && typeof found !== 'string') {
    const kept = found.entries.filter(({ index, term }) => termIn(state, index) === term).at(-1)?.index;
    const isSnapshotKept = termIn(state, found.snapshotIndex) === found.snapshotTerm;
    // The disk may have another tail, or none, in place of the entries that the member has replaced.
    if (kept !== undefined || isSnapshotKept) expect(state.durable, at).toBe(kept ?? found.snapshotIndex);
    else expect(state.durable, at).toBeLessThanOrEqual(found.snapshotIndex);
    if (isAfterCrash) expect(state.lastIndex, at).toBe(found.lastIndex);
  }
  if (!member?.raft || !member.state) {
    expect(state, at).toMatchObject({ role: null, term: null, commit: null, applied: null });
    return;
  }
  const { role, term, leader, commitIndex: commit, revision } = member;
  const applied = Math.max(member.appliedIndex, member.state.consistentIndex.position.index);
  expect(state, at).toMatchObject({ role, term, leader, commit, applied, revision });
  const log = member.raft.raftLog;
  if (log.unstable.snapshot !== null) return;
  // Raft takes the entries before `offset` as synced. The later ones may not have reached the WAL yet.
  const stable = log.unstable.offset - 1;
  for (let index = firstIndex(log); index <= stable; index++)
    if (termIn(state, index) !== member.termAt(index))
      expect(termIn(state, index), `${at}, entry ${index}`).toBe(member.termAt(index));
  expect(state.lastIndex, at).toBe(log.storage.lastIndex());
  if (stable === lastIndex(log) && !disk.hasUnsynced()) expect(state.synced, at).toBe(stable);
  if (disk.faultsHit === 0) expect(state.synced, at).toBe(state.durable);
  else if (state.durable !== null && disk.busyUntilNs === 0) expect(state.synced, at).toBe(state.lastIndex);
}

function expectStep({ kind, entry, event }: PathStep, { member }: MemberProcess): void {
  if (entry === undefined || !member?.raft || member.raft.raftLog.unstable.snapshot !== null) return;
  const at = `${kind} of entry ${entry.index} at event ${event}`;
  const term = member.termAt(entry.index);
  if (kind === 'lose') expect(term, at).not.toBe(entry.term);
  // While a member waits for its disk, a new leader may already have replaced the entry in memory.
  else if (kind === 'sync' || kind === 'falseSync') return;
  else if (term !== -2) expect(term, at).toBe(entry.term);
  if (kind === 'commit') expect(member.commitIndex, at).toBeGreaterThanOrEqual(entry.index);
  if (kind === 'apply') expect(member.appliedIndex, at).toBeGreaterThanOrEqual(entry.index);
}

/**
 * Checks each member's state at random moments and after each loss, and every operation's path. Returns the
 * facts and the paths, so that a test can check that the run reached its condition.
 */
export function expectRealFacts(request: RunRequest): { facts: TraceFacts; paths: OperationPath[] } {
  const { info, trace } = runScenario(request);
  const facts = new TraceFacts(trace, info.lanes);
  const paths = new Map(
    eventsOfKind(trace, 'invoke').map((event) => [trace.arg(event, 0), facts.pathOf(trace.arg(event, 0))]),
  );
  const steps = Map.groupBy(
    [...paths.values()].flatMap((path) => path.steps),
    ({ event }) => event,
  );
  const crashes = new Set(eventsOfKind(trace, 'crash'));
  const losses = new Set(facts.losses?.map(({ event }) => event));

  const run = openRun(request);
  const cluster = clusterOf(run);
  const random = new RandomStream(`moments/${request.seed}`);
  /** By `term/index`: the request in each entry that a member has had, and the members that applied it. */
  const entries = new Map<string, { request: unknown; appliedBy: Set<number> }>();
  const appliedIndexes: number[] = [];
  let next = run.trace.length;
  run.world.observe(() => {
    const event = run.trace.length - 1;
    const crashed = new Set<number>();
    let isSampled = random.chance(40, info.summary.schedulerEvents);
    for (; next <= event; next++) {
      for (const step of steps.get(next) ?? [])
        if (step.entry) expectStep(step, cluster.processes[step.lane - 1] as MemberProcess);
      if (crashes.has(next)) crashed.add(trace.lanes[next] as number);
      isSampled ||= losses.has(next) || crashes.has(next);
    }
    for (const process of cluster.processes) {
      const { number, member } = process;
      const at = `${info.scenario}, seed ${info.seed}: n${number} after event ${event}`;
      if (isSampled) expectState(facts.stateAt(number, event), process, crashed.has(number), at);
      for (const entry of member?.lastEntries(8) ?? []) {
        const key = `${entry.term}/${entry.index}`;
        const read = entries.has(key) || entry.data.length === 0 ? null : entryRequests.of(entry);
        if (read?.kind === 'v3') entries.set(key, { request: read.request, appliedBy: new Set() });
      }
      const applied = member?.appliedIndex ?? 0;
      if (applied !== appliedIndexes[number])
        entries.get(`${member?.termAt(applied)}/${applied}`)?.appliedBy.add(number);
      appliedIndexes[number] = applied;
    }
  });
  expect(run.close().info.digest).toBe(info.digest);

  for (const { id, request: sent, outcome } of cluster.history.calls) {
    const path = paths.get(id);
    const at = `${info.scenario}, seed ${info.seed}: operation ${id}`;
    for (const entry of path?.entries ?? []) {
      const real = entries.get(`${entry.term}/${entry.index}`);
      // A member fills in the id of a lease, and a restore reuses terms and indexes.
      if (real === undefined || sent.kind === 'lease_grant' || cluster.restores.length > 0) continue;
      // A renewal has an entry only if it clears the lease's checkpoint.
      const kind = sent.kind === 'lease_keep_alive' ? 'lease_checkpoint' : sent.kind;
      expect(real.request, at).toMatchObject({ kind });
      if (sent.kind === 'put') expect(real.request, at).toMatchObject({ put: { key: sent.put.key } });
      if (sent.kind === 'put' && sent.put.value)
        expect(real.request, at).toMatchObject({ put: { value: sent.put.value } });
      const lanes = path?.steps
        .filter((step) => step.kind === 'apply' || step.kind === 'gain')
        .map(({ lane }) => lane);
      expect(lanes, at).toEqual(expect.arrayContaining([...real.appliedBy]));
    }
    if (path === undefined || outcome?.status !== 'ok') continue;
    const { response } = outcome;
    const responder = path.steps.findLast(({ kind }) => kind === 'response')?.lane;
    if (response.kind === 'put') {
      const applies = path.steps.filter(({ kind, lane }) => kind === 'apply' && lane === responder);
      const revisions = applies.map(({ lane, event }) => facts.stateAt(lane, event).revision);
      expect(revisions, at).toContain(response.put.header.revision);
    } else if (sent.kind === 'range' && sent.range.serializable !== true) {
      expect(path.entries, at).toEqual([]);
      expect(
        path.rounds?.some(({ index }) => index !== null),
        at,
      ).toBe(true);
    }
  }
  return { facts, paths: [...paths.values()] };
}
