/**
 * Simulates the lessons' experiments, and reads each outcome from the run: from its trace, its clients'
 * responses, and its members' stores and disks. A run stops as soon as the outcome is known, without the
 * recovery phase and the final checks, which would take longer than the experiment.
 */
import { assert } from '../../core/base/assert.ts';
import { fromText } from '../../core/base/bytes.ts';
import { nsPerMs } from '../../core/limits.ts';
import {
  electionWithTimeout,
  experimentStartMs,
  pausedLockHolder,
  powerCutDuringPut,
  putsWhileMembersCrash,
  readsAfterCompaction,
  readsAfterPut,
} from '../../scenarios/lessons/experiments.ts';
import { openRun, type Run } from '../../sim/run/run.ts';
import type { MemberProcess } from '../../sim/services/etcd/builtin/member/process.ts';
import type { RecordedCall } from '../../sim/services/etcd/clients/call_history.ts';
import { clusterOf, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { argument, Kind, type KindName, roleNames } from '../../sim/trace/kinds.ts';
import type {
  Election,
  ExperimentName,
  ExperimentOutcomes,
  ExperimentSettings,
  LockHold,
  PowerCutOutcome,
} from '../model/experiment_protocol.ts';
import type { RevisionView } from '../model/member_recording.ts';
import { clipped, readBackend, readWal } from './read_storage.ts';

/** Opens a run of a scenario. The seed defaults to 1. */
type Opener = (scenario: EtcdScenario, seed?: number) => Run;

type Observers = {
  readonly [Name in ExperimentName]: (
    settings: ExperimentSettings[Name],
    open: Opener,
    seeds: readonly number[],
  ) => ExperimentOutcomes[Name];
};

/** Simulates an experiment and returns its outcome. `onRun` receives each of its runs as it is opened. */
export function runExperiment<Name extends ExperimentName>(
  name: Name,
  settings: ExperimentSettings[Name],
  seeds: readonly number[],
  onRun?: (run: Run) => void,
): ExperimentOutcomes[Name] {
  const open: Opener = (scenario, seed = 1) => {
    const run = openRun({ scenario, seed: String(seed), bugs: [] });
    onRun?.(run);
    return run;
  };
  return observers[name](settings, open, seeds);
}

const startNs = experimentStartMs * nsPerMs;

const observers: Observers = {
  timeouts({ timeout }, open, seeds) {
    const scenario = electionWithTimeout(timeout);
    return seeds.map((seed) => ({ ...electionOf(open(scenario, seed)), limitMs: scenario.durationMs }));
  },

  clusterSize({ machines }, open) {
    const run = open(putsWhileMembersCrash(machines));
    const { history, processes } = clusterOf(run);
    return processes.map((_, dead) => {
      runWhile(run, 50, () => (history.calls[dead]?.outcome ?? null) === null);
      // The followers apply a put after the leader has responded.
      run.runUntil(run.nowNs + 20 * nsPerMs);
      const { request, outcome } = history.calls[dead] as RecordedCall;
      return {
        value: request.kind === 'put' ? clipped(request.put.value) : '',
        isAcknowledged: outcome?.status === 'ok',
        copies: processes.map(copyOf),
      };
    });
  },

  powerCut({ cut, unsynced }, open) {
    const run = open(powerCutDuringPut(cut, unsynced === 'lost' ? 'drop' : 'keep'));
    const { history, processes } = clusterOf(run);
    const { disk } = processes[0] as MemberProcess;
    run.runUntil(startNs - 1);
    const entriesBefore = readWal(disk, false).entryCount;
    run.runUntil(startNs + (cut + 1) * nsPerMs);
    const isInWal = readWal(disk, false).entryCount > entriesBefore;
    const isInBackend = recordsOnDisk(disk).some(({ value }) => value === '2');
    run.runUntil(Infinity);
    const [, put, get] = history.calls;
    return {
      stagesMs: stagesOfPut(open(powerCutDuringPut(1000, 'drop'))),
      isAcknowledged: put?.outcome?.status === 'ok',
      isInWal,
      isInBackend,
      value: valueOf(get) ?? '',
    };
  },

  compaction({ revision }, open) {
    const run = open(readsAfterCompaction(revision));
    const { history, processes } = clusterOf(run);
    run.runUntil(startNs);
    const before = recordsOf(processes[0] as MemberProcess);
    run.runUntil(Infinity);
    const readable = history.calls.flatMap(({ request, outcome }) =>
      request.kind === 'range' && outcome?.status === 'ok' ? (request.range.revision ?? []) : [],
    );
    return { before, after: recordsOf(processes[0] as MemberProcess), readable };
  },

  lockPause({ ttl, pause }, open) {
    const run = open(pausedLockHolder(ttl, pause * 1000));
    run.runUntil(startNs);
    const leader = clusterOf(run).processes.find(({ member }) => member?.role === 'leader');
    const expiries: { lease: string; atMs: number; expiryMs: number }[] = [];
    const latest = new Map<bigint, number>();
    run.world.observe(() => {
      for (const { id, expiryMs } of leader?.member?.state?.lessor.list() ?? []) {
        if (latest.get(id) === expiryMs) continue;
        latest.set(id, expiryMs);
        const atMs = msOf(run.nowNs);
        const leftMs = expiryMs - (leader?.clock.nowNs() ?? 0) / nsPerMs;
        expiries.push({ lease: String(id), atMs, expiryMs: atMs + leftMs });
      }
    });
    run.runUntil(Infinity);
    const logged = (client: string, topic: string) => {
      const line = run.state.logs(topic).find(({ machine }) => machine === client);
      assert(line !== undefined, `${client} never logged ${topic}`);
      return line;
    };
    const loggedMs = (client: string, topic: string): number =>
      logged(client, topic).atMs - experimentStartMs;
    const holdOf = (client: string): LockHold => ({
      lockedMs: loggedMs(client, 'locked'),
      token: Number(logged(client, 'locked')['token']),
      plainWriteMs: loggedMs(client, 'plain-write'),
      fencedWriteMs: loggedMs(client, 'fenced-write'),
      isFencedOut: logged(client, 'fenced-write')['isAccepted'] === false,
    });
    return {
      first: holdOf('c1'),
      second: holdOf('c2'),
      pausedMs: loggedMs('c1', 'paused'),
      resumedMs: loggedMs('c1', 'resumed'),
      finishedMs: loggedMs('c1', 'finished'),
      renewals: expiries.filter(({ lease }) => lease === logged('c1', 'locked')['lease']),
      isLost: logged('c1', 'unlocked')['wasHeld'] === false,
    };
  },

  readMode({ read, network }, open) {
    const run = open(readsAfterPut(read === 'serializable', network === 'partitioned'));
    const { history, processes } = clusterOf(run);
    run.runUntil(startNs - 1);
    const members = processes
      .map((each) => ({
        member: each.number,
        isLeader: each.member?.role === 'leader',
        copy: copyOf(each) ?? '',
      }))
      .toSorted((a, b) => Number(b.isLeader) - Number(a.isLeader));
    run.runUntil(Infinity);
    const reads = history.calls.filter(({ request }) => request.kind === 'range');
    return members.map((member, at) => {
      const call = reads[at] as RecordedCall;
      return { ...member, value: valueOf(call), durationMs: (call.returnNs - call.callNs) / nsPerMs };
    });
  },
};

/** Converts a virtual time to milliseconds since the start of the experiment. */
const msOf = (ns: number): number => (ns - startNs) / nsPerMs;

/** Advances a run in slices of `sliceMs`, until the condition fails or the run ends. */
function runWhile(run: Run, sliceMs: number, condition: () => boolean): void {
  while (condition() && run.nowNs < run.world.faultsEndNs) run.runUntil(run.nowNs + sliceMs * nsPerMs);
}

/** Returns the run's events of a kind so far. */
function eventsOf({ trace }: Run, kind: KindName): number[] {
  return Array.from({ length: trace.length }, (_, at) => at).filter((at) => trace.kinds[at] === Kind[kind]);
}

/** Returns the value that a get returned, or null. */
function valueOf(call: RecordedCall | undefined): string | null {
  const outcome = call?.outcome;
  return outcome?.status === 'ok' && outcome.response.kind === 'range'
    ? clipped(outcome.response.range.kvs[0]?.value)
    : null;
}

/** Returns a member's own value of x, or null if the member is down. */
function copyOf({ member }: MemberProcess): string | null {
  const store = member?.state?.store;
  return store === undefined ? null : clipped(store.pairAt(fromText('x'), store.currentRevision)?.value);
}

/** Returns all records of a running member's store, by ascending revision. */
function recordsOf({ member }: MemberProcess): RevisionView[] {
  const records: RevisionView[] = [];
  const store = member?.state?.store;
  store?.visitHistories((key, generations) => {
    for (const { main: revision } of generations.flatMap(({ revisions }) => revisions)) {
      // A record that is older than the compaction can be read only at the compaction's revision.
      const pair = store.pairAt(key, Math.max(revision, store.compactRevision));
      records.push({ revision, key: clipped(key), value: pair === undefined ? null : clipped(pair.value) });
    }
    return true;
  });
  return records.toSorted((a, b) => a.revision - b.revision);
}

function recordsOnDisk(disk: MemberProcess['disk']): RevisionView[] {
  return readBackend(disk, false, new Set()).view.leaves.flatMap(({ records }) => records);
}

/** Runs until a member leads, and returns the candidacies up to there. */
function electionOf(run: Run): Omit<Election, 'limitMs'> {
  const { processes } = clusterOf(run);
  runWhile(run, 200, () => !processes.some(({ member }) => member?.role === 'leader'));
  const { trace } = run;
  const terms = new Map<number, Election['terms'][number]>();
  for (const event of eventsOf(run, 'role')) {
    const role = roleNames[trace.arg(event, argument('role', 'role'))];
    const term = trace.arg(event, argument('role', 'term'));
    const change = { member: trace.lanes[event] as number, atMs: (trace.timesNs[event] as number) / nsPerMs };
    if (role === 'leader') return { terms: [...terms.values()], winner: change };
    if (role === 'candidate') terms.set(term, [...(terms.get(term) ?? []), change]);
  }
  return { terms: [...terms.values()], winner: null };
}

/** Runs a put that no power loss interrupts, and returns the times of its stages. */
function stagesOfPut(run: Run): PowerCutOutcome['stagesMs'] {
  run.runUntil(startNs + 500 * nsPerMs);
  const { trace } = run;
  const timesOf = (kind: KindName, fileSuffix?: string): number[] =>
    eventsOf(run, kind)
      .filter((event) => fileSuffix === undefined || trace.text(event, 0).endsWith(fileSuffix))
      .map((event) => msOf(trace.timesNs[event] as number))
      .filter((ms) => ms >= 0);
  return {
    walWrite: Math.min(...timesOf('write', '.wal')),
    walSynced: Math.min(...timesOf('syncDone', '.wal')),
    response: Math.min(...timesOf('return')),
    backendWrite: Math.min(...timesOf('write', '/db')),
    pagesSynced: Math.min(...timesOf('syncDone', '/db')),
    backendSynced: Math.max(...timesOf('syncDone', '/db')),
  };
}
