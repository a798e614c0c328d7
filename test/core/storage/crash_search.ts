import type { CrashMode } from '../../../sim/world/disk/faults.ts';
import { RandomStream } from '../../../sim/world/random.ts';
import {
  type PreCrashState,
  checkStart,
  CrashTestMember,
  type CrashPoint,
  powerLoss,
  referenceOf,
  restarted,
} from './crash_test_member.ts';
import { anyStep } from './random_steps.ts';
import type { Reference } from './reference.ts';

export interface SearchSize {
  readonly runs: number;
  readonly stepsPerRun: number;
  /** Crash points tried per run. Infinity tries all of them, in every crash mode. */
  readonly crashesPerRun: number;
  /** For each crash, at how many points of the following recovery to crash the member a second time. */
  readonly crashesPerStart: number;
}

/**
 * Counts how often each interesting situation was reached, so that a test can verify that its random crashes
 * covered them.
 */
export interface CrashCoverage {
  restarts: number;
  fromSnapshot: number;
  unackedKept: number;
  tornTail: number;
  fileWithoutRecord: number;
  recordWithoutCompaction: number;
  backendBehindLog: number;
  logFilesGone: number;
  startsCrashed: number;
}

const modes: readonly CrashMode[] = ['keep', 'drop', 'tear', 'tear'];

class Search {
  readonly seen: CrashCoverage = {
    restarts: 0,
    fromSnapshot: 0,
    unackedKept: 0,
    tornTail: 0,
    fileWithoutRecord: 0,
    recordWithoutCompaction: 0,
    backendBehindLog: 0,
    logFilesGone: 0,
    startsCrashed: 0,
  };
  private readonly size: SearchSize;
  private readonly random: RandomStream;

  constructor(size: SearchSize, seed: string) {
    this.size = size;
    this.random = new RandomStream(seed);
  }

  /**
   * Runs a member and restarts it twice. In each of the three process lifetimes, tests crashes at the
   * recorded crash points.
   */
  run(): void {
    let node = new CrashTestMember({ crashPointEvery: 1 });
    node.single.lead();
    for (let incarnation = 0; incarnation < 3; incarnation++) {
      for (let i = 0; i < this.size.stepsPerRun; i++) anyStep(node, this.random);
      if (node.single.failures.length > 0) throw new Error(node.single.failures.join());
      const reference = referenceOf(node);
      for (const crashPoint of this.chosen(node.crashPoints)) {
        const before = { log: node.log, acked: crashPoint.acked, reference };
        for (const mode of this.chosenModes()) this.tryCrash(crashPoint, mode, before);
      }
      node = this.next(node, reference);
    }
  }

  /**
   * Restarts the member, after either a power loss or a process crash. A process crash keeps the page cache.
   */
  private next(node: CrashTestMember, reference: Reference): CrashTestMember {
    if (this.random.chance(1, 3)) {
      const before = { log: [...node.log], acked: node.acked, reference };
      node.crashPoints.length = 0;
      node.single.restartProcess();
      checkStart(node, before);
      return node;
    }
    const crashPoint = this.random.pick(node.crashPoints.slice(-20));
    const before = { log: node.log, acked: crashPoint.acked, reference };
    const recovered = restarted(powerLoss(crashPoint, 'tear', this.random), before);
    recovered.crashPointEvery = 1;
    return recovered;
  }

  private chosen(crashPoints: readonly CrashPoint[]): readonly CrashPoint[] {
    return this.random.shuffle(crashPoints).slice(0, this.size.crashesPerRun);
  }

  private chosenModes(): readonly CrashMode[] {
    return this.size.crashesPerRun === Infinity ? modes : [this.random.pick(modes)];
  }

  private tryCrash(crashPoint: CrashPoint, mode: CrashMode, before: PreCrashState): void {
    try {
      const recovered = restarted(
        powerLoss(crashPoint, mode, this.random),
        before,
        this.size.crashesPerStart > 0 ? 1 : 0,
      );
      this.count(crashPoint, recovered);
      this.crashStart(recovered, before);
    } catch (error) {
      throw new Error(`${this.random.path}: ${mode} at crash point ${crashPoint.number}`, { cause: error });
    }
  }

  /**
   * Cuts the power during the member's recovery. The next start must find the same state as the interrupted
   * one, whatever that had written to disk.
   */
  private crashStart(first: CrashTestMember, { reference }: PreCrashState): void {
    const { lastFound } = first;
    const crashPoints = this.random.shuffle(first.crashPoints).slice(0, this.size.crashesPerStart);
    for (const crashPoint of crashPoints) {
      const second = new CrashTestMember({
        from: powerLoss(crashPoint, this.random.pick(modes), this.random),
        log: first.log,
      });
      second.single.lead();
      const found = `${second.lastFound} ${second.single.failures.join()} ${second.state}`;
      const expected = `${Math.max(lastFound, second.lastFound)}  ${reference.at(lastFound)}`;
      if (found !== expected)
        throw new Error(`second start, from ${crashPoint.number}: ${found}, not ${expected}`);
      this.seen.startsCrashed++;
    }
  }

  private count(crashPoint: CrashPoint, recovered: CrashTestMember): void {
    const { seen } = this;
    const { facts } = recovered;
    if (facts === null) return;
    seen.restarts++;
    if (facts.snapshotIndex > 0) seen.fromSnapshot++;
    if (recovered.lastFound > crashPoint.acked) seen.unackedKept++;
    if (facts.cutBytes > 0) seen.tornTail++;
    if (facts.consistentIndex < facts.commitIndex) seen.backendBehindLog++;
    if (recovered.logFiles()[0]?.startsWith('0000000000000000-') === false) seen.logFilesGone++;
    const newest = recovered.snapshotFiles().at(-1)?.slice(17, 33) ?? '0';
    if (Number.parseInt(newest, 16) > facts.snapshotIndex) seen.fileWithoutRecord++;
    if (facts.snapshotIndex > crashPoint.saved) seen.recordWithoutCompaction++;
  }
}

export function searchCrashes(size: SearchSize, seed: string): CrashCoverage {
  const total: Partial<Record<keyof CrashCoverage, number>> = {};
  for (let run = 1; run <= size.runs; run++) {
    const search = new Search(size, `${seed} ${run}`);
    search.run();
    for (const name of Object.keys(search.seen) as (keyof CrashCoverage)[]) {
      total[name] = (total[name] ?? 0) + search.seen[name];
    }
  }
  return total as CrashCoverage;
}
