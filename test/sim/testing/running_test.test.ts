/** The verdict of a test whose seeds leave a wait open, as a whole and in shards. */
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { loader } from '../../../cli/shared/run_selection.ts';
import { callback, type Scenario } from '../../../sim/api/library.ts';
import { readResults } from '../../../sim/files/results_files.ts';
import { collect } from '../../../sim/report/swarm_report.ts';
import type { SimTestOptions } from '../../../sim/testing/options.ts';
import { runsDirectory, runSimTest } from '../../../sim/testing/running_test.ts';
import { hideFailureNotices } from './quiet_notices.ts';

hideFailureNotices();

let folder = '';
const testPath = (): string => join(folder, `${basename(folder)}.test.ts`);
const resultsFolder = (): string => join(runsDirectory, basename(testPath()));

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'detcd-running-'));
  vi.spyOn(process.stdout, 'write').mockReturnValue(true);
});
afterEach(() => {
  for (const each of [folder, resultsFolder()]) rmSync(each, { recursive: true, force: true });
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
});

const base: Scenario = {
  name: 'parts',
  durationMs: 500,
  recoveryMs: 100,
  machines: { app: callback(({ log, after }) => (after(100, () => log('common')), {}), { count: 1 }) },
  nemesis: (nemesis) => nemesis.bounce('app', 10),
};

const runTest = (given: Scenario, options: SimTestOptions, name = 'parts') =>
  runSimTest(loader, name, { jobs: 1, ...options }, given, testPath());

describe('a wait that only other seeds match', { tags: 'slow' }, () => {
  /** Each of the two shards has one seed, and the program of shard I logs the Ith text. The script waits for `rare`. */
  async function runShards(texts: readonly string[], name?: string) {
    const shards = [];
    for (const [index, text] of texts.entries()) {
      vi.stubEnv('DETCD_SHARD', `${index + 1}/2`);
      const app = callback(({ log, after }) => (after(100, () => log(text)), {}), { count: 1 });
      const scenario = { ...waitingFor('rare'), machines: { app } };
      shards.push(await runTest(scenario, { seeds: 2 }, name).then(({ status }) => status, String));
    }
    const files = readdirSync(resultsFolder(), { recursive: true, encoding: 'utf8' })
      .filter((path) => path.endsWith('.jsonl'))
      .map((path) => readResults(join(resultsFolder(), path)));
    expect(files).toHaveLength(2);
    return { shards, ...collect(files, { allShards: true }).verdict };
  }

  const waitingFor = (text: string): Scenario => ({
    ...base,
    *nemesis(nemesis) {
      yield* nemesis.untilLog(text);
      yield* nemesis.bounce('app', 10);
    },
  });

  it('makes its own shard inconclusive, but not all shards together', async () => {
    expect(await runShards(['common', 'rare'])).toMatchObject({
      shards: [expect.stringMatching(/inconclusive.*never matched/s), 'passed'],
      outcome: 'passed',
    });
  });

  it('makes all shards together inconclusive if none matches', async () => {
    expect(await runShards(['common', 'common'])).toMatchObject({
      outcome: 'inconclusive',
      reasons: [{ id: 'scenario/started-work-ends' }],
    });
  });

  it('passes all shards of an exported test together, if they have moved it', async () => {
    const verdict = await runShards(['common', 'common'], 'parts, with the faults of seed 1');
    expect(verdict).toMatchObject({ outcome: 'passed' });
  });

  it('makes one reproduced seed inconclusive, like a test of one seed', async () => {
    await expect(runTest(waitingFor('rare'), { seeds: 1 })).rejects.toThrow(/inconclusive.*never matched/s);
    vi.stubEnv('DETCD_SEED', '1');
    await expect(runTest(waitingFor('rare'), { seeds: 5 })).rejects.toThrow(/inconclusive.*never matched/s);
  });
});

it('stores no inconclusive run, and says that it is one', { tags: 'slow' }, async () => {
  await expect(runTest({ ...base, eventsMax: 5 }, { seeds: 1 })).rejects.toThrow(/^inconclusive at seed 1: /);
  expect(readdirSync(folder)).toEqual([]);
});
