import { expect } from 'vitest';
import { mixedRegisters, registers } from '../../../../scenarios/workloads/registers.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import type { EtcdNemesis, EtcdScenario } from '../../../../sim/services/etcd/service.ts';
import { type FaultAction, withoutRecovery } from '../../../../sim/faults/schedule.ts';
import { shrink } from '../../../../sim/search/shrink/shrink.ts';
import type { RunFile } from '../../../../sim/trace/codec.ts';
import { argument, dropReasons, type KindName } from '../../../../sim/trace/kinds.ts';
import { eventsOfKind } from '../../../../sim/trace/trace.ts';
import type { DropReason } from '../../../../sim/world/network.ts';
import type { Script } from '../../../../sim/world/script.ts';
import { isThorough } from '../../../support/runs.ts';
import { verbatim } from '../../../../sim/base/message.ts';
import { earlyEtcd } from './early_etcd.ts';

/** Three members under a light load, with a fault script that starts after the first election. */
export function scenarioWith(
  script: (nemesis: EtcdNemesis) => Script,
  change: Partial<EtcdScenario> = {},
): EtcdScenario & Required<Pick<EtcdScenario, 'nemesis'>> {
  return {
    name: 'one-trouble', // The name seeds the random streams, so it must not change.
    description: 'One fault script.',
    machines: { etcd: earlyEtcd({ members: 3 }) },
    clients: 2,
    durationMs: 2600,
    workload: registers({ ...mixedRegisters, pauseMeanMs: 40 }),
    *nemesis(nemesis) {
      yield* nemesis.untilLeader();
      yield* script(nemesis);
    },
    ...change,
  };
}

/** Runs the scenario and expects it to pass. The long checks also expect it to replay exactly. */
export function passed(scenario: EtcdScenario, seed = '1'): RunFile {
  const file = runScenario({ scenario, seed });
  expect(file.info.verdict.violations).toEqual([]);
  if (isThorough) expectExactReplay(scenario, file);
  return file;
}

/** Expects the recorded fault schedule to reproduce the run exactly. */
export function expectExactReplay(scenario: EtcdScenario, { info }: RunFile): void {
  const again = runScenario({ scenario, seed: info.seed, faultSchedule: info.faultSchedule });
  expect(again.info.digest).toBe(info.digest);
  expect(again.info.faultSchedule).toEqual(info.faultSchedule);
}

/** A check that fails regardless of any fault. */
const broken: Pick<EtcdScenario, 'check'> = {
  check: () => [
    {
      id: 'test/always-violated',
      guarantee: 'A property that is always violated.',
      violations: [{ ...verbatim('always violated'), atNs: 0 }],
    },
  ],
};

/** Returns the faults that remain after shrinking a run that fails without any fault. */
export function leftAfterShrinking(script: (nemesis: EtcdNemesis) => Script): readonly FaultAction[] {
  const scenario = scenarioWith(script, { ...broken, durationMs: 700 });
  return shrink({ scenario, seed: '1' }, { attempts: 60 }).after.faultSchedule;
}

export function kindsOf(file: RunFile): string[] {
  return withoutRecovery(file.info.faultSchedule).map(({ kind }) => kind);
}

export function rows(file: RunFile, kind: KindName, where: (row: number) => boolean = () => true): number[] {
  return [...eventsOfKind(file.trace, kind)].filter(where);
}

export function dropsFor(file: RunFile, reason: DropReason): number[] {
  const place = argument('drop', 'reason');
  return rows(file, 'drop', (row) => file.trace.arg(row, place) === dropReasons.indexOf(reason));
}

/** Returns the time of the fault at `position` in the fault schedule. */
export function timeOf(file: RunFile, position: number): number {
  return file.info.faultSchedule[position]?.atNs ?? -1;
}
