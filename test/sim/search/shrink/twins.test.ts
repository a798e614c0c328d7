/** A shrunk run and its stored steps stay within what the scenario's nemesis can do. */
import { describe, expect, it } from 'vitest';
import { callback, none, type Scenario, unique } from '../../../../sim/api/library.ts';
import type { ScheduledFault } from '../../../../sim/faults/schedule.ts';
import { completeScenario } from '../../../../sim/load/complete_scenario.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import { stepsOfShrunk } from '../../../../sim/search/stored/anchor_failure.ts';
import { requestOfCase } from '../../../../sim/search/replays.ts';
import { shrink } from '../../../../sim/search/shrink/shrink.ts';

function shrunk(given: Scenario, faultSchedule?: ScheduledFault[]) {
  const seeded = { scenario: completeScenario(given, 'a.ts'), seed: '1' };
  const result = shrink({ ...seeded, ...(faultSchedule && { faultSchedule }) }, {});
  return { ...result, seeded };
}

/** Shrinks the buggy scenario's failure. The fixed one must pass both the original and the result. */
function expectTwinToPass(scenarioWith: (hasBug: boolean) => Scenario, schedule?: ScheduledFault[]): void {
  const { before, after } = shrunk(scenarioWith(true), schedule);
  const twin = { scenario: completeScenario(scenarioWith(false), 'a.ts'), seed: '1' };
  expect(runScenario(requestOfCase(twin, before)).info.verdict.violations).toEqual([]);
  expect(runScenario(requestOfCase(twin, after)).info.verdict.violations).toEqual([]);
}

const one = { count: 1 };
const noErrors: Scenario = { check: ({ logs }) => none(logs('error')) };
const outage = (fromMs: number, toMs: number, member = 1): ScheduledFault[] => [
  { atNs: fromMs * 1e6, kind: 'kill', member },
  { atNs: toMs * 1e6, kind: 'restart', member },
];

/** Machine 2 gives up after `limit` unanswered pings in a row. With the bug, they need not be in a row. */
const pingers = (hasBug: boolean, limit: number) =>
  callback(
    ({ number, after, send, log }) => {
      if (number === 1) return { onMessage: () => send(2, 'pong') };
      let missed = 0;
      const ping = (): void => {
        if (++missed > limit) return log('error');
        send(1, 'ping');
        after(500, ping);
      };
      after(500, ping);
      return { onMessage: () => void (missed = hasBug ? missed - 1 : 0) };
    },
    { count: 2 },
  );

describe('a forbidden line', () => {
  it("does not join a script's short outages into a long one", { tags: 'slow' }, () => {
    expectTwinToPass((hasBug) => ({
      ...noErrors,
      machines: { app: pingers(hasBug, 10) },
      *nemesis(faults) {
        for (let i = 0; i < 2; i++) {
          yield* faults.sleep(4000);
          yield* faults.bounce(1, 3000);
        }
      },
    }));
  });

  it("does not move a script's fault into the installation that it waits for", () => {
    const app = (hasBug: boolean) =>
      callback(({ disk, after, log }) => {
        const state = disk.readText('state');
        if (state === 'installing' || (hasBug && state !== null)) log('error');
        disk.write('state', 'installing');
        disk.sync('state', () => undefined);
        after(3000, () => (disk.write('state', 'completed!'), disk.sync('state', () => undefined)));
        return {};
      }, one);
    expectTwinToPass((hasBug) => ({
      ...noErrors,
      machines: { app: app(hasBug) },
      *nemesis(faults) {
        yield* faults.sleep(8000);
        yield* faults.bounce(1, 100);
      },
    }));
  });

  it('is not a list from which the check removes the finished jobs', () => {
    const app = (hasBug: boolean) =>
      callback(({ disk, after, log }) => {
        const isRestart = disk.readText('job') !== null;
        disk.write('job', 'x');
        if (!isRestart) log('started');
        if (!isRestart || !hasBug) after(isRestart ? 15_000 : 3000, () => log('done'));
        return {};
      }, one);
    expectTwinToPass(
      (hasBug) => ({
        machines: { app: app(hasBug) },
        check({ logs }) {
          const open = logs('started');
          open.splice(0, logs('done').length);
          none(open);
        },
      }),
      outage(2000, 2100),
    );
  });
});

describe('a fault at the cited line', () => {
  /** A kill right after a charge repeats it. */
  const charger = callback(({ disk, after, log }) => {
    const charge = (): void => {
      const invoice = Number(disk.readText('charged')) + 1;
      log('charged', { invoice });
      after(2, () => disk.write('charged', String(invoice)));
      after(700, charge);
    };
    charge();
    return {};
  }, one);

  it('spares a service that the default nemesis does not kill, such as a stub', { tags: 'slow' }, () => {
    const pay: typeof charger = {
      ...charger,
      create: (context) => Object.assign(charger.create(context), { exempt: true }),
    };
    const repeater = (hasBug: boolean) =>
      callback(({ disk, log }) => {
        const starts = Number(disk.readText('starts')) + 1;
        disk.write('starts', String(starts));
        if (hasBug && starts === 3) log('charged', { invoice: 4 });
        return {};
      }, one);
    expectTwinToPass(
      (hasBug) => ({
        machines: { app: repeater(hasBug), pay },
        check: ({ logs }) => unique(logs('charged'), 'invoice'),
      }),
      [...outage(3000, 3100), ...outage(5000, 5100)],
    );
  });
});

it(
  'stores short steps for an outage that outlasts the scenario, after an earlier extension',
  { tags: 'slow' },
  () => {
    const result = shrunk({ ...noErrors, machines: { app: pingers(false, 80) } }, [
      ...outage(2000, 2100),
      ...outage(4000, 4100),
      { atNs: 15e9, kind: 'extendFaults', forNs: 80e9, pace: 'normal' },
      ...outage(18_000, 80_000),
    ]);
    const steps = stepsOfShrunk(result.seeded, result, String)?.steps ?? [];
    expect(steps.filter((step) => 'inject' in step && step.inject.kind === 'kill')).toHaveLength(1);
  },
);

it('removes a fault that only made a timeout expire earlier', () => {
  const { after } = shrunk({ ...noErrors, machines: { app: pingers(false, 10) } }, [
    ...outage(2200, 5200),
    ...outage(5300, 15_000),
  ]);
  expect(after.faultSchedule.filter(({ kind }) => kind === 'kill')).toHaveLength(1);
});

it('keeps the entry that ends the fault phase early', () => {
  const { file, replays } = shrunk(
    { machines: { app: pingers(false, 10) }, check: ({ logs }) => logs('error').length === 0 },
    [...outage(1000, 8000), { atNs: 9e9, kind: 'shortenFaults', forNs: 1e9 }],
  );
  expect(file.info.summary.virtualNs).toBe(replays.original.info.summary.virtualNs);
});
