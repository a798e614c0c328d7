/**
 * Lets worker threads run the candidates that the shrinker is likely to try next. The shrinker's own thread
 * runs any candidate for which no result arrives in time, so a slow or dead thread changes nothing but the
 * speed.
 */
import type { LoadedRequest } from '../load/loader.ts';
import type { CandidateResult, ParallelRunner, Search } from '../search/shrink/candidates.ts';
import type { RunCase } from '../search/replays.ts';
import { decodeRunFile } from '../trace/codec.ts';
import { withFigures } from '../trace/summary/run_figures.ts';
import type { CandidateTask, PoolThread } from './worker_pool.ts';
import { builtInFaults } from '../services/etcd/faults/index.ts';

interface Slot {
  readonly thread: PoolThread;
  /**
   * A thread first repeats a failing run. That warms it up, and shows whether it has loaded the same
   * scenario.
   */
  state: 'verifying' | 'verified' | 'rejected';
  /** The JSON of its last candidate, until the result is taken. */
  key: string | null;
}

/** A thread may take this many times as long as the shrinker's own thread, which started at the same time. */
const slownessMax = 3;

/** The `ParallelRunner` of `detcd shrink` and of `simTest`. */
export class ShrinkThreads implements ParallelRunner {
  readonly width: number;
  private readonly slots: readonly Slot[];
  private readonly taskOf: (candidate: RunCase) => CandidateTask;
  private readonly digest: string;
  private startedMs = 0;
  private deadlineMs: number | null = null;

  /** `search` shrinks the run of `request`. Throws UsageError if a thread cannot load its scenario. */
  constructor(
    threads: readonly PoolThread[],
    { scenario, ...base }: LoadedRequest,
    { simulatedCase, file, target, replays }: Search,
  ) {
    this.width = threads.length;
    const shared = { kind: 'candidate', scenario: scenario.origin.reference(), base, target } as const;
    this.taskOf = (candidate) => ({ ...shared, candidate, eventsMax: replays.eventsMaxOf(candidate) });
    this.digest = file.info.digest;
    this.slots = threads.map((thread) => {
      thread.startCandidate(this.taskOf(simulatedCase));
      return { thread, state: 'verifying', key: null };
    });
  }

  start(candidates: readonly RunCase[]): void {
    const free = this.slots.filter((slot) => this.isFree(slot));
    for (const candidate of candidates) {
      const key = JSON.stringify(candidate);
      const known = this.slots.find((slot) => slot.key === key);
      const slot = known ?? free[0];
      if (slot === undefined) break;
      if (free.includes(slot)) free.splice(free.indexOf(slot), 1);
      if (slot === known) continue;
      slot.key = key;
      slot.thread.startCandidate(this.taskOf(candidate));
    }
    this.startedMs = performance.now();
    this.deadlineMs = null;
  }

  take(candidate: RunCase): CandidateResult | undefined {
    const key = JSON.stringify(candidate);
    const slot = this.slots.find((each) => each.key === key);
    if (slot === undefined) return undefined;
    slot.key = null;
    const nowMs = performance.now();
    this.deadlineMs ??= this.startedMs + slownessMax * (nowMs - this.startedMs);
    const reply = slot.thread.takeReply(this.deadlineMs - nowMs);
    if (reply === undefined || reply === null) return undefined;
    return {
      outcome: reply.outcome,
      file: reply.bytes && withFigures(decodeRunFile(reply.bytes), builtInFaults),
    };
  }

  private isFree(slot: Slot): boolean {
    if (!slot.thread.isIdle) return false;
    if (slot.state === 'verifying') {
      const bytes = slot.thread.takeReply(0)?.bytes;
      slot.state = bytes && decodeRunFile(bytes).info.digest === this.digest ? 'verified' : 'rejected';
    }
    return slot.state === 'verified';
  }
}
