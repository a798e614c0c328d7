import { expect } from 'vitest';
import { mixedRegisters, registers } from '../../scenarios/workloads/registers.ts';
import { runScenario } from '../../sim/run/run.ts';
import { etcd, type EtcdNemesis, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { FaultAction } from '../../sim/faults/schedule.ts';
import { shrink } from '../../sim/search/shrink.ts';
import type { RunFile } from '../../sim/trace/codec.ts';
import { argument, dropReasons, type KindName } from '../../sim/trace/kinds.ts';
import { eventsOfKind } from '../../sim/trace/trace.ts';
import type { DropReason } from '../../sim/world/network.ts';
import type { Script } from '../../sim/world/script.ts';
import { isThorough } from '../runs.ts';
import { verbatim } from '../../sim/base/message.ts';

/** Three members under a light load, with one trouble after the first election. */
export function troubled(
  trouble: (story: EtcdNemesis) => Script,
  change: Partial<EtcdScenario> = {},
): EtcdScenario & Required<Pick<EtcdScenario, 'nemesis'>> {
  return {
    name: 'one-trouble',
    description: 'One trouble.',
    machines: { etcd: etcd({ members: 3 }) },
    clients: 2,
    durationMs: 2600,
    workload: registers({ ...mixedRegisters, pauseMeanMs: 40 }),
    *nemesis(story) {
      yield* story.untilLeader();
      yield* trouble(story);
    },
    sometimes: [],
    ...change,
  };
}

/** Runs it and expects it to pass; in the long checks also that the recorded list gives the same run again. */
export function passed(scenario: EtcdScenario, seed = '1'): RunFile {
  const file = runScenario({ scenario, seed });
  expect(file.info.verdict.violations).toEqual([]);
  if (isThorough) expectSameAgain(scenario, file);
  return file;
}

/** The recorded list gives the same run, event for event. */
export function expectSameAgain(scenario: EtcdScenario, { info }: RunFile): void {
  const again = runScenario({ scenario, seed: info.seed, faultSchedule: info.faultSchedule });
  expect(again.info.digest).toBe(info.digest);
  expect(again.info.faultSchedule).toEqual(info.faultSchedule);
}

/** How a scenario of only one promise fails: it was broken from the beginning. */
const broken: Pick<EtcdScenario, 'check'> = {
  check: () => [
    {
      id: 'test/always-violated',
      guarantee: 'A promise that nobody keeps.',
      violations: [{ ...verbatim('it is broken'), atNs: 0 }],
    },
  ],
};

/** What the shrinker leaves of a run that fails without any fault. */
export function leftAfterShrinking(trouble: (story: EtcdNemesis) => Script): readonly FaultAction[] {
  const scenario = troubled(trouble, { ...broken, durationMs: 700 });
  let tries = 60;
  return shrink({ scenario, seed: '1' }, { goOn: () => tries-- > 0 }).after.faultSchedule;
}

export function kindsOf(file: RunFile): string[] {
  return file.info.faultSchedule.map(({ kind }) => kind);
}

export function rows(file: RunFile, kind: KindName, where: (row: number) => boolean = () => true): number[] {
  return [...eventsOfKind(file.trace, kind)].filter(where);
}

export function dropsFor(file: RunFile, reason: DropReason): number[] {
  const place = argument('drop', 'reason');
  return rows(file, 'drop', (row) => file.trace.arg(row, place) === dropReasons.indexOf(reason));
}

/** The time of the n-th intervention. */
export function timeOf(file: RunFile, position: number): number {
  return file.info.faultSchedule[position]?.atNs ?? -1;
}
