import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { jepsenLogs, writeHistory, writeUsualRegisters } from '../../bench/speed/porcupine/histories.ts';
import {
  buildPrograms,
  fastestRun,
  measureDetcd,
  measurePorcupine,
  wronglyDecided,
} from '../../bench/speed/porcupine/measure.ts';
import { hasGo } from '../sim/runtimes/go/support.ts';
import { root } from '../tidy/sources.ts';

const scratch = mkdtempSync(join(tmpdir(), 'detcd-porcupine-'));
afterAll(() => rmSync(scratch, { recursive: true }));

const bench = (args: string[], env = {}) =>
  spawnSync(process.execPath, ['bench/speed/porcupine/main.ts', ...args], {
    cwd: root,
    env: { ...process.env, ...env },
    encoding: 'utf8',
  });

it('only the opposite verdict is wrong', () => {
  const histories = ['a', 'b', 'c'].map((path) => ({ path, verdict: 'passed' as const }));
  expect(wronglyDecided(histories, { verdicts: ['passed', 'failed', 'inconclusive'] })).toEqual([
    histories[1],
  ]);
  expect(wronglyDecided(histories, {})).toEqual([]);
});

it.each([
  ['hot', 'there is no row "hot"'],
  ['--seeds', 'there is no option "seeds"'],
])('the Porcupine benchmark refuses %s', { tags: 'slow' }, (argument, problem) => {
  expect(bench([argument])).toMatchObject({ status: 2, stderr: expect.stringContaining(problem) });
});

describe.runIf(hasGo && process.platform === 'linux')('with Porcupine', { tags: 'long' }, () => {
  const limits = { seconds: 60, megabytes: 1000 };
  beforeAll(() => buildPrograms(scratch), 300_000);

  /** Writes conformance data in which each log claims to be linearizable. */
  function writeLogs(...logs: string[][]): void {
    const directory = join(scratch, 'linearizability/jepsen-etcd');
    mkdirSync(directory, { recursive: true });
    for (const [at, events] of logs.entries())
      writeFileSync(
        join(directory, `${at}.log`),
        events.map((each) => `INFO  jepsen.util - ${each}\n`).join(''),
      );
    writeFileSync(
      join(directory, 'verdicts.tsv'),
      `file\n${logs.map((_, at) => `${at}.log\ttrue\n`).join('')}`,
    );
  }
  const write = ['0 :invoke :write 1', '0 :ok :write 1'];
  const swap = (status: string) => ['1 :invoke :cas [1 2]', `1 ${status} :cas [1 2]`];
  const read = (value: number) => ['2 :invoke :read nil', `2 :ok :read ${value}`];

  it.each([measureDetcd, measurePorcupine])('%o decides all three formats', (measure) => {
    const traffic = { operations: 200, clients: 4, keys: 3 };
    const generated = [{}, { values: 3 }, { hasStaleRead: true }].map((each, at) =>
      writeHistory(join(scratch, `${at}.txt`), { ...traffic, ...each }),
    );
    writeLogs(
      [...write, ...swap(':info'), ...read(1), ...read(2)],
      [...write, ...swap(':fail'), ...read(2)],
      [...write, ...swap(':ok'), ...swap(':ok')],
    );
    const usual = writeUsualRegisters(join(scratch, 'usual.edn'), 1000);
    const paths = [usual, ...generated, ...(jepsenLogs(scratch) ?? [])].map(({ path }) => path);
    const { verdicts } = measure(scratch, paths, limits);
    expect(verdicts).toEqual(['passed', 'passed', 'passed', 'failed', 'passed', 'failed', 'failed']);
  });

  it('a wrong verdict fails the benchmark', () => {
    writeLogs([...write, ...read(1)], [...write, ...read(2)]);
    const { status, stderr } = bench(['jepsen'], { DETCD_CONFORMANCE: scratch });
    expect(status).toBe(1);
    expect(stderr).toMatch(/detcd is wrong about \S+1\.log.*\nPorcupine is wrong about \S+1\.log/);
  });

  it.each([
    ['time', { seconds: 0.1 }],
    ['memory', { megabytes: 150 }],
  ])('a process is stopped at its limit of %s', (exceeded, limit) => {
    const script = 'const held = Buffer.alloc(2e8, 1); setInterval(() => held, 1000)';
    const run = fastestRun(scratch, [process.execPath, '-e', script], { ...limits, ...limit });
    expect(run.exceeded).toBe(exceeded);
  });

  it("peak memory is the command's own", () => {
    expect(fastestRun(scratch, ['true'], limits).peakMegabytes).toBeLessThan(20);
  });
});
