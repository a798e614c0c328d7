/** A shrunk run shows the bug of the original: it passes without its faults, and with the bug fixed. */
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { completeScenario } from '../../../../sim/load/complete_scenario.ts';
import {
  callback,
  type Client,
  type Nemesis,
  type RunState,
  type Scenario,
  type Script,
} from '../../../../sim/api/library.ts';
import { readRunFile } from '../../../../sim/files/run_files.ts';
import { recordedRequest } from '../../../../sim/load/recorded_run.ts';
import { runSimTest } from '../../../../sim/testing/running_test.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import { type CandidateResult, candidateResultOf } from '../../../../sim/search/shrink/candidates.ts';
import { simulate } from '../../../../sim/search/replays.ts';
import { shrink, ShrinkError, type ShrinkOptions } from '../../../../sim/search/shrink/shrink.ts';
import { project, scenarioOf } from '../../runtimes/node/project.ts';
import { loader } from '../../../../cli/shared/run_selection.ts';
import { hideFailureNotices } from '../../testing/quiet_notices.ts';

hideFailureNotices();

/** Works forever. With the bug, it stops once it finds the mark of an earlier start. */
const worker = (hasBug: boolean) =>
  callback(
    ({ disk, after, log }) => {
      const isStuck = hasBug && disk.readText('mark') !== null;
      disk.write('mark', 'x');
      disk.sync('mark', () => undefined);
      const work = (): void => {
        if (!isStuck) log('worked');
        after(500, work);
      };
      work();
      return { onRequest: (_, respond) => void (isStuck || respond('ok')) };
    },
    { count: 1 },
  );

/** Only the crash matters. */
function* nemesis(faults: Nemesis): Script {
  yield* faults.sleep(1000);
  faults.pause(1);
  faults.links({ delayMinMs: 20, delayMeanMs: 30 });
  faults.slowDisk(1, { syncMinMs: 50, syncMeanMs: 200 });
  yield* faults.sleep(1000);
  faults.resume(1);
  faults.links({});
  faults.slowDisk(1, { syncMinMs: 0.3, syncMeanMs: 1.7 });
  faults.heal();
  yield* faults.sleep(3000);
  yield* faults.bounce(1, 200);
}

const base = { machines: { app: worker(true) }, nemesis };
const requestOf = (given: Scenario) => ({ scenario: completeScenario(given, 'a.ts'), seed: '1' });
const shrunk = (given: Scenario, options: ShrinkOptions = { attempts: Infinity }) =>
  shrink(requestOf(given), options);

const lacksProgress: Record<string, Scenario> = {
  'no work in the end': { check: ({ logs }) => logs('worked').some(({ atMs }) => atMs > 23_000) },
  'too little work': { check: ({ logs }) => logs('worked').length > 40 },
  'too little work, with the last line as evidence': {
    check: ({ logs }) =>
      logs('worked').length > 40 || { message: 'too little work', logs: logs('worked').slice(-1) },
  },
  'a missed deadline': {
    eventually: { works: { withinMs: 2000, holds: ({ logs }) => logs('worked').length > 35 } },
  },
  'too few responses': {
    clients: 1,
    *workload(client: Client) {
      for (let i = 0; i < 20; i++) {
        const { status } = yield* client.request(1, 'ping', { timeoutMs: 100 });
        if (status === 'ok') client.log('ok', { i });
        yield* client.sleep(500);
      }
    },
    check: ({ logs }) => logs('ok').length > 14,
  },
};

describe('a lack of progress', () => {
  it.each(Object.entries(lacksProgress))(
    'keeps its fault, its repair and its time: %s',
    { tags: 'slow' },
    (_, properties) => {
      const { after, file, withoutFaults } = shrunk({ ...base, ...properties });
      expect(after).toMatchObject({ durationMs: 20_000, load: [] });
      expect(after.faultSchedule).toMatchObject([
        { kind: 'crash', atNs: 5e9 },
        { kind: 'restart', atNs: 5.2e9 },
      ]);
      expect(withoutFaults).toEqual([]);
      const fixed = requestOf({ ...base, ...properties, machines: { app: worker(false) } });
      expect(runScenario({ ...fixed, ...recordedRequest(file.info) }).info.verdict.violations).toEqual([]);
    },
  );

  it('of a Node program names the crash', { tags: 'slow' }, () => {
    const app = `const fs = require('node:fs');
      const isStuck = fs.existsSync('/data/mark');
      fs.writeFileSync('/data/mark', '');
      setInterval(() => isStuck || console.log('worked'), 500);`;
    const scenario = scenarioOf(
      { 'app.cjs': app },
      {
        *nemesis(faults) {
          yield* faults.sleep(5000);
          faults.crash('app', 'keep');
          faults.restart('app');
        },
        check: ({ logs }) => logs('worked').length > 40 || 'too little work',
      },
    );
    const { after } = shrink({ scenario, seed: '1' }, { attempts: Infinity });
    expect(after.faultSchedule).toMatchObject([{ kind: 'crash' }, { kind: 'restart' }]);
  });
});

it('keeps the string that a check returned, whatever its numbers are', { tags: 'slow' }, () => {
  const { violation, after } = shrunk({
    ...base,
    check({ logs, summary }) {
      if (summary.crashes > 0) return `stuck after ${logs('worked').length} jobs`;
      return logs('worked').length === 50 || 'a job was late';
    },
  });
  expect(violation.fields).toEqual({ text: 'stuck after 10 jobs' });
  expect(after.faultSchedule).toHaveLength(2);
});

it('removes all faults with its first attempt if none is needed', () => {
  expect(shrunk({ ...base, check: () => false }, { attempts: 1 }).after.faultSchedule).toEqual([]);
});

it('gives one result for each budget, however many candidates run in parallel', { tags: 'long' }, () => {
  const given = { ...base, ...lacksProgress['too little work'] };
  const ahead: ShrinkOptions['parallel'] = ({ target, replays }) => {
    const results = new Map<string, CandidateResult>();
    return {
      width: 3,
      start(candidates) {
        for (const each of candidates)
          results.set(
            JSON.stringify(each),
            candidateResultOf(simulate(requestOf(given), each, replays.eventsMaxOf(each)), target),
          );
      },
      take: (candidate) => results.get(JSON.stringify(candidate)),
    };
  };
  for (let attempts = 0; attempts < 10; attempts++) {
    const [one, four] = [() => undefined, ahead].map((parallel) => {
      const { after, tried, accepted, exhausted } = shrunk(given, { attempts, parallel });
      return { after, tried, accepted, exhausted };
    });
    expect(four).toEqual(one);
    expect(one?.tried).toBe(attempts);
  }
});

it('rejects a run that is not deterministic', () => {
  let boots = 0;
  const leaky = callback(({ log }) => (log(`boot ${boots++}`), {}));
  expect(() => shrunk({ machines: { leaky }, check: () => false }, { attempts: 1 })).toThrow(ShrinkError);
});

it("simTest's message describes the run that it links to", { tags: 'slow' }, async () => {
  const test = runSimTest(
    loader,
    'works',
    { seeds: 1 },
    {
      ...base,
      check: ({ logs }: RunState) => logs('worked').length > 40 || `only ${logs('worked').length} jobs`,
    },
    join(project({}), 'linked.test.ts'),
  );
  const message = await test.then(String, (error: Error) => error.message);
  const timeline = /report +(.*)/.exec(message)?.[1] ?? '';
  const [violation] = readRunFile(join(timeline, '..')).info.verdict.violations;
  expect(violation?.fields).toEqual({ text: 'only 10 jobs' });
  expect(message.split('\n')[0]).toContain('only 10 jobs');
});
