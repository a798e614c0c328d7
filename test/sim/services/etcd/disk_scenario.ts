import { expect } from 'vitest';
import { mixedRegisters, registers } from '../../../../scenarios/workloads/registers.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import type { EtcdNemesis, EtcdScenario } from '../../../../sim/services/etcd/service.ts';
import { type ScheduledFault, withoutRecovery } from '../../../../sim/faults/schedule.ts';
import type { RunFile } from '../../../../sim/trace/codec.ts';
import { describeEvent } from '../../../../sim/trace/json_lines.ts';
import { eventsOfKind } from '../../../../sim/trace/trace.ts';
import type { Script } from '../../../../sim/world/script.ts';
import { earlyEtcd } from './early_etcd.ts';

export interface DiskScenarioOptions {
  readonly members?: number;
  readonly durationMs?: number;
  readonly seed?: string;
  /** Whether the script starts before the members boot, instead of after the first election. */
  readonly fromTheStart?: boolean;
}

export function diskScenario(
  script: (nemesis: EtcdNemesis) => Script,
  { members = 3, durationMs = 4000, fromTheStart = false }: DiskScenarioOptions = {},
): EtcdScenario {
  return {
    name: 'one-bad-disk',
    description: 'One bad disk.',
    machines: { etcd: earlyEtcd({ members }) },
    clients: 2,
    durationMs,
    workload: registers({ ...mixedRegisters, pauseMeanMs: 40 }),
    *nemesis(nemesis) {
      if (!fromTheStart) {
        yield* nemesis.untilLeader();
        yield* nemesis.sleep(300);
      }
      yield* script(nemesis);
    },
  };
}

/**
 * Runs members under load with this fault script, and checks what must hold for every disk fault. The fault
 * schedule replays to the same run, and removing any one fault from it causes no violation.
 */
export function runDiskScenario(
  script: (nemesis: EtcdNemesis) => Script,
  options: DiskScenarioOptions = {},
): RunFile {
  const scenario = diskScenario(script, options);
  const seed = options.seed ?? '1';
  const file = runScenario({ scenario, seed });
  expect(file.info.verdict.violations).toEqual([]);
  expect(file.info.verdict.passed).toBe(true);
  const { faultSchedule, digest } = file.info;
  const again = runScenario({ scenario, seed, faultSchedule });
  expect(again.info.digest).toBe(digest);
  expect(again.info.faultSchedule).toEqual(faultSchedule);
  for (const left of withoutRecovery(faultSchedule)) {
    const shorter = runScenario({
      scenario,
      seed,
      faultSchedule: faultSchedule.filter((each) => each !== left),
    });
    expect([left, shorter.info.verdict.violations]).toEqual([left, []]);
    expect(shorter.info.digest).not.toBe(digest);
  }
  return file;
}

export interface FaultRow {
  readonly text: string;
  readonly file: string;
  readonly offset: number;
  readonly bytes: number;
  readonly member: number;
  readonly atNs: number;
  /** The description of the event that caused this one. */
  readonly cause: string;
}

/** Returns the trace's disk fault events with one of these texts, or all of them if none is given. */
export function faultRows(file: RunFile, ...texts: readonly string[]): FaultRow[] {
  const { trace } = file;
  const rows = eventsOfKind(trace, 'diskFault').map((i) => ({
    text: trace.text(i, 0),
    file: trace.text(i, 1),
    offset: trace.arg(i, 2),
    bytes: trace.arg(i, 3),
    member: trace.lanes[i] ?? 0,
    atNs: trace.timesNs[i] ?? 0,
    cause: (trace.causes[i] ?? -1) < 0 ? '' : describeEvent(file, trace.causes[i] ?? 0),
  }));
  return texts.length === 0 ? rows : rows.filter(({ text }) => texts.includes(text));
}

/** Returns the reasons for which members stopped, in order. */
export function failures(file: RunFile): string[] {
  return eventsOfKind(file.trace, 'failed').map((i) => `n${file.trace.lanes[i]} ${file.trace.text(i, 0)}`);
}

export function kindsOf(file: RunFile): ScheduledFault['kind'][] {
  return withoutRecovery(file.info.faultSchedule).map(({ kind }) => kind);
}

/** Returns the times of a member's starts, in ns. */
export function starts(file: RunFile, member: number): number[] {
  const { trace } = file;
  const boots = eventsOfKind(trace, 'boot').filter((i) => trace.lanes[i] === member);
  return boots.map((i) => trace.timesNs[i] ?? 0);
}
