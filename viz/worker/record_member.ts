/**
 * Records one etcd member step by step, by replaying its run with a probe attached.
 *
 * The member is sampled after each event and, inside an event, at each of its failpoints. Each difference
 * between two samples is a step (member_changes.ts). A fault can stop the member at exactly these points, so
 * every step has a `CrashPoint`:
 *
 *     request | append | send | WAL write | start fsync |   ...   fsync done | commit | apply | respond |
 *     ^ crash   ^------- failpoints ------^             ^ crash              ^--- failpoints ---^
 *
 * Sampling only reads, so the replay has the same digest as the run.
 */
import type { ClientResponse } from '../../core/api/rpcs.ts';
import type { ByteString } from '../../core/base/bytes.ts';
import { dbPath } from '../../core/server/boot.ts';
import type { FailpointSite } from '../../core/server/config.ts';
import type { Member } from '../../core/server/member.ts';
import type { MemberState } from '../../core/server/state.ts';
import { Buckets } from '../../core/storage/backend/bucket_names.ts';
import type { MvccStore } from '../../core/store/mvcc/store.ts';
import { msg } from '../../sim/base/message.ts';
import { openRun, type Run } from '../../sim/run/run.ts';
import type { MemberProbe, MemberProcess } from '../../sim/services/etcd/builtin/member/process.ts';
import { clusterOf } from '../../sim/services/etcd/service.ts';
import type { RequestEnvelope } from '../../sim/services/etcd/builtin/member/transport.ts';
import { Kind } from '../../sim/trace/kinds.ts';
import type {
  CrashPoint,
  KeyHistoryView,
  MemberChange,
  MemberInternals,
  MemberRecording,
  MemberStep,
  MemoryView,
  RequestView,
  WalView,
} from '../model/member_recording.ts';
import { prefixHash } from '../model/trace.ts';
import type { RecordRequest } from '../model/worker_protocol.ts';
import { CrashLosses } from './crash_losses.ts';
import { leasesOf, watchesOf } from './inspect_member.ts';
import { changesBetween } from './member_changes.ts';
import {
  clipped,
  type DecodedDatabase,
  entryView,
  readBackend,
  readWal,
  requestLabel,
  revisionView,
} from './read_storage.ts';
import { requestOf, SpecError } from './requests.ts';

/** How many items of each list a sample holds. */
const shown = { requests: 3, entries: 24, keys: 4, revisions: 10, batch: 3 };

/** The replay checks whether it has enough steps after each slice of this much virtual time. */
const sliceNs = 5_000_000;

/** Replays a run and records a member. Throws SpecError or UsageError if the request is invalid. */
export function recordMember({ spec, member, fromNs, toNs, stepsMax }: RecordRequest): MemberRecording {
  const run = openRun(requestOf(spec));
  const { processes, faultContext } = clusterOf(run);
  run.runUntil(fromNs);
  const isLeader = (each: MemberProcess): boolean => each.member?.role === 'leader';
  const process = member === 0 ? (processes.find(isLeader) ?? processes[0]) : processes[member - 1];
  if (process === undefined)
    throw new SpecError(
      msg('viewer/unknown-member', 'expected a member from 1 to {members}, got {member}', {
        members: processes.length,
        member,
      }),
    );
  const sum = prefixHash(run.trace, run.trace.length);
  const { steps } = new MemberRecorder(run, process);
  while (steps.length < stepsMax && run.nowNs < Math.min(toNs, run.world.faultsEndNs))
    run.runUntil(Math.min(toNs, Math.max(run.nextNs, run.nowNs + sliceNs)));
  run.dispose();
  return {
    type: 'recording',
    member: process.number,
    members: processes.length,
    clients: faultContext.clients.length,
    steps,
    isTruncated: steps.length >= stepsMax,
    faultSchedule: [...run.faultSchedule],
    links: run.world.links,
    sum,
  };
}

const diskKinds = new Set([
  Kind.write,
  Kind.syncStart,
  Kind.syncDone,
  Kind.rename,
  Kind.truncate,
  Kind.remove,
  Kind.diskFault,
  Kind.crash,
]);

/** At these failpoints the backend has written its batch to the file, but has not opened the next one yet. */
const betweenBatches: readonly (FailpointSite | null)[] = [
  'beforeSyncDataPages',
  'beforeStartDBTxn',
  'afterStartDBTxn',
];

/** At these failpoints the member's applied index already counts the entry that it is about to apply. */
const beforeApply: readonly (FailpointSite | null)[] = [
  'beforeApplyOneEntryNormal',
  'beforeApplyOneConfChange',
];

/** Collects the steps of a member, from the run's current time on, as the run advances. */
export class MemberRecorder implements MemberProbe {
  readonly steps: MemberStep[] = [];
  private readonly run: Run;
  private readonly process: MemberProcess;
  private readonly losses = new CrashLosses();
  private last: MemberInternals;
  /** The length of the trace at the last sample. */
  private seenEvents = 0;
  /** The paths of the syncs that have started and not completed. */
  private syncing: string[] = [];
  /** The offsets at which the database file was written since its last sync. */
  private readonly pageWrites = new Set<number>();
  private wal: WalView;
  private database: DecodedDatabase;
  private readonly requests = new Map<RequestEnvelope, RequestView>();
  private requestCount = 0;
  /** The key of the last request. The sample of the key index always includes it. */
  private requestedKey: ByteString | undefined;
  /** The responses since the last sample, and the lookups that they required. */
  private responses: MemberChange[] = [];
  /** How often the member has passed each failpoint at the virtual time `passesNs`. */
  private readonly passes = new Map<FailpointSite, number>();
  private passesNs = -1;

  constructor(run: Run, process: MemberProcess) {
    this.run = run;
    this.process = process;
    this.takeEvents();
    this.wal = this.readWal();
    this.database = this.readDatabase();
    for (const { envelope } of process.openRequests.values()) this.addRequest(envelope);
    this.last = this.sample(null);
    this.add([{ kind: 'start' }], { atNs: run.nowNs + 1 });
    process.probe = this;
    run.world.observe(() => this.compare(null, { atNs: run.nowNs + 1 }));
  }

  onRequest(envelope: RequestEnvelope): void {
    const request = this.addRequest(envelope);
    this.last = this.sample(null);
    // A fault precedes all other events of its time, so this crash comes just before the request is handled.
    this.add([{ kind: 'request', request }], { atNs: this.run.nowNs });
  }

  onResponse(envelope: RequestEnvelope, response: ClientResponse): void {
    const pending = this.requests.get(envelope);
    if (pending === undefined) return;
    const [pair] = response.kind === 'range' ? response.range.kvs : [];
    const isError = response.kind === 'error';
    const text = isError ? response.message.replace(/^(?:\w+: )+/, '') : clipped(pair?.value);
    const revision = pair?.mod_revision ?? this.process.member?.revision ?? 0;
    const isConditionFalse = response.kind === 'txn' && !response.txn.succeeded;
    const request = { ...pending, result: { isError, text, revision, isConditionFalse } };
    this.requests.set(envelope, request);
    if (pair !== undefined) {
      const page = this.database.pageOfRevision.get(revision) ?? null;
      this.responses.push({ kind: 'lookup', key: clipped(pair.key), revision, page });
    }
    this.responses.push({ kind: 'response', request });
  }

  onFailpoint(site: FailpointSite): void {
    const { nowNs } = this.run;
    if (nowNs !== this.passesNs) this.passes.clear();
    this.passesNs = nowNs;
    const skip = this.passes.get(site) ?? 0;
    this.passes.set(site, skip + 1);
    // A member that is starting or installing a snapshot passes failpoints before its state is complete.
    if (this.last.memory !== null && !site.includes('OpenSnapshot'))
      this.compare(site, { atNs: nowNs, failpoint: { site, skip } });
  }

  private addRequest(envelope: RequestEnvelope): RequestView {
    const { request, client } = envelope;
    const name = this.run.world.lanes[client]?.kind === 'client' ? this.run.world.nameOf(client) : 'admin';
    const view = { id: ++this.requestCount, client: name, label: requestLabel(request) };
    for (const [old, { result }] of this.requests)
      if (result !== undefined && this.requests.size >= shown.requests) this.requests.delete(old);
    this.requests.set(envelope, view);
    if (request.kind === 'range') this.requestedKey = request.range.key;
    return view;
  }

  /** Samples the member, and adds a step for each change since the last sample. */
  private compare(site: FailpointSite | null, crashPoint: CrashPoint): void {
    const { trace } = this.run;
    const events = this.takeEvents();
    if (site === null && events.length === 0 && this.responses.length === 0) return;
    if (events.some((event) => diskKinds.has(trace.kinds[event] as number))) {
      this.wal = this.readWal();
      this.database = this.readDatabase();
    }
    if (this.process.member === null) this.requests.clear();
    const before = this.last;
    this.last = this.sample(site);
    const changes = changesBetween({ before, after: this.last, trace, events });
    this.add([...changes, ...this.responses], crashPoint);
    this.responses = [];
  }

  private add(changes: readonly MemberChange[], crashPoint: CrashPoint): void {
    if (changes.length === 0) return;
    const { nowNs: atNs, trace } = this.run;
    const { member, clock } = this.process;
    const state = member?.state ?? null;
    const [watches, leases] = [
      state && watchesOf(state.watches),
      state && leasesOf(state.lessor, clock.nowNs()),
    ];
    for (const change of changes.map((each) => this.losses.annotate(each, this.last.memory)))
      this.steps.push({ change, atNs, events: trace.length, state: this.last, watches, leases, crashPoint });
  }

  /** Returns the new trace events on the member's lane, and keeps track of its writes and syncs. */
  private takeEvents(): number[] {
    const { trace } = this.run;
    const events: number[] = [];
    for (; this.seenEvents < trace.length; this.seenEvents++) {
      const event = this.seenEvents;
      if (trace.lanes[event] !== this.process.number) continue;
      events.push(event);
      const kind = trace.kinds[event];
      const isOfDatabase = (kind === Kind.write || kind === Kind.syncDone) && trace.text(event, 0) === dbPath;
      if (isOfDatabase && kind === Kind.write) this.pageWrites.add(trace.arg(event, 1));
      else if (isOfDatabase || kind === Kind.crash) this.pageWrites.clear();
      if (kind === Kind.crash) this.syncing = [];
      else if (kind === Kind.syncStart) this.syncing.push(trace.text(event, 0));
      else if (kind === Kind.syncDone) this.syncing.splice(this.syncing.indexOf(trace.text(event, 0)), 1);
    }
    return events;
  }

  private readWal(): WalView {
    const isSyncing = this.syncing.some((path) => path.endsWith('.wal'));
    return readWal(this.process.disk, isSyncing);
  }

  private readDatabase(): DecodedDatabase {
    const isSyncing = this.syncing.some((path) => path.startsWith(dbPath));
    return readBackend(this.process.disk, isSyncing, this.pageWrites);
  }

  private sample(site: FailpointSite | null): MemberInternals {
    const { member } = this.process;
    const state = member?.state ?? null;
    const memory = member === null || state === null ? null : this.sampleMemory(member, state, site);
    return { memory, wal: this.wal, database: this.database.view };
  }

  private sampleMemory(member: Member, state: MemberState, site: FailpointSite | null): MemoryView {
    const { store, backend, consistentIndex } = state;
    const writes = betweenBatches.includes(site) ? [] : [...backend.batchedWrites(Buckets.key)];
    const puts = writes.flatMap(([key, value]) => (value === null ? [] : [{ key, value }]));
    const progress = member.status()?.progress ?? [];
    return {
      role: member.role,
      term: member.term,
      leader: member.leader,
      requests: [...this.requests.values()].slice(-shown.requests),
      entries: member.lastEntries(shown.entries).map(entryView),
      commit: member.commitIndex,
      applied: member.appliedIndex - Number(beforeApply.includes(site)),
      followers: progress.flatMap(({ id, match }) =>
        id === this.process.number ? [] : { member: id, match },
      ),
      readIndex: member.readIndex,
      revision: store.currentRevision,
      compacted: store.compactRevision,
      keys: recentKeys(store, this.requestedKey),
      keyCount: store.keyCount,
      batch: puts.slice(-shown.batch).map(({ key, value }) => revisionView(key, value)),
      batchCount: puts.length,
      batchDeletes: writes.length - puts.length,
      consistentIndex: consistentIndex.position.index,
    };
  }
}

/** Returns the key index's entries of `wanted` and of the keys that changed last, in key order. */
function recentKeys(store: MvccStore, wanted: ByteString | undefined): KeyHistoryView[] {
  const all: { readonly rank: number; readonly view: KeyHistoryView }[] = [];
  store.visitHistories((key, generations) => {
    const revisions = generations.flatMap((generation) =>
      generation.revisions.map(({ main }, at) => ({
        revision: main,
        isTombstone: generation.ended && at === generation.revisions.length - 1,
      })),
    );
    const omitted = Math.max(0, revisions.length - shown.revisions);
    all.push({
      rank: key === wanted ? Infinity : (revisions.at(-1)?.revision ?? 0),
      view: { key: clipped(key), revisions: revisions.slice(omitted), omitted },
    });
    return true;
  });
  const recent = new Set(all.toSorted((a, b) => b.rank - a.rank).slice(0, shown.keys));
  return all.filter((each) => recent.has(each)).map(({ view }) => view);
}
