import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import type { Grade } from '../../../cli/lab/grading.ts';
import { detcdIn } from '../../cli/run_here.ts';
import { type Edit, edited, referenceSource } from './reference.ts';

const home = mkdtempSync(join(tmpdir(), 'detcd-lab-test-'));
afterAll(() => rmSync(home, { recursive: true }));

function write(name: string, files: Readonly<Record<string, string>>): string {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(home, name, path)), { recursive: true });
    writeFileSync(join(home, name, path), text);
  }
  return join(home, name);
}

function createLab(name: string, solution?: string): string {
  expect(detcdIn(home, 'lab', 'init', name).code).toBe(0);
  return write(name, solution === undefined ? {} : { 'raft.ts': solution });
}

const lineOf = (text: string): number => referenceSource.split(text)[0]?.split('\n').length ?? 0;
const after = (text: string, added: string): Edit => [text, `${text} ${added}`];
const [topLevel, handler] = ['const heartbeatMs = 100;', 'function becomeLeader() {'];
const storm: Edit = [
  'if (nextIndex[from] !== before && nextIndex[from] <= lastIndex()) replicate',
  'replicate',
];

describe('detcd lab init', () => {
  it('writes nothing into a folder that has one of its files', () => {
    const folder = write('taken', { 'raft.ts': 'mine' });
    expect(detcdIn(home, 'lab', 'init', 'taken')).toMatchObject({
      code: 2,
      err: expect.stringMatching(/raft\.ts exists already/),
    });
    expect(readdirSync(folder)).toEqual(['raft.ts']);
    expect(readFileSync(join(folder, 'raft.ts'), 'utf8')).toBe('mine');
  });
});

describe('detcd lab test', () => {
  it('stops at the first failure, with a report and a command that reproduces it', () => {
    const folder = createLab('skeleton');
    const { code, out } = detcdIn(folder, 'lab', 'test');
    expect([code, out]).toEqual([1, expect.stringMatching(/FAILED {2}stage 1[^]*guides\/1-elections\.md/)]);
    expect(out).not.toContain('stage 2');
    expect(existsSync(join(folder, /report +(.*)/.exec(out)?.[1] ?? 'none'))).toBe(true);
    expect(detcdIn(folder, 'replay').out).toContain('identical to');
    const again = detcdIn(folder, ...(/reproduce +npx detcd (.*)/.exec(out)?.[1] ?? '').split(' '));
    expect([again.code, again.out]).toEqual([1, expect.stringContaining('lab/election')]);
  });

  it('runs all stages in order, or one', () => {
    const folder = createLab('solved', referenceSource);
    const stagesOf = (...args: string[]): unknown[] => {
      const { code, out } = detcdIn(folder, 'lab', 'test', '--seeds', '2', ...args);
      return [code, out.match(/(?<=PASSED {2}stage )\d/g)?.join('')];
    };
    expect(stagesOf()).toEqual([0, '12345']);
    expect(stagesOf('replication')).toEqual([0, '2']);
  });

  it.for([
    ['an endless loop', after(handler, 'while (term > 0);'), 'lab/endless-loop', handler],
    ['process.exit(0)', after(handler, 'process.exit(0);'), 'process/no-failure', handler],
    ['a storm', storm, 'process/no-storm', 'machine.send(to, message)'],
  ] as const)('ends %s with its line', ([, edit, id, text]) => {
    const { code, out } = detcdIn(createLab(id.replace('/', '-'), edited([edit])), 'lab', 'test');
    const unwrapped = out.replaceAll(/\s+/g, ' ');
    expect([code, unwrapped]).toEqual([1, expect.stringContaining(`(${id}, raft.ts:${lineOf(text)})`)]);
  });

  it('rejects an unknown stage, and a folder that is no lab', () => {
    expect(detcdIn(home, 'lab', 'test', '6')).toMatchObject({
      code: 2,
      err: expect.stringMatching(/no stage "6"/),
    });
    expect(detcdIn(home, 'lab', 'test')).toMatchObject({
      code: 2,
      err: expect.stringMatching(/detcd lab init/),
    });
  });
});

describe('detcd lab grade', () => {
  function grade(...args: string[]): { readonly code: number | null; readonly grades: Grade[] } {
    const { code, out } = detcdIn(home, 'lab', 'grade', '--seeds', '2', ...args);
    return {
      code,
      grades: out.split('\n').flatMap((line) => (line === '' ? [] : (JSON.parse(line) as Grade))),
    };
  }

  it('prints one line for each submission, and goes on after a missing one', () => {
    write('split', {
      'raft.ts': `export { raft } from './src/member.ts'; console.log('{');`,
      'src/member.ts': edited([['PerSnapshot = 30', 'PerSnapshot = Infinity']]),
    });
    const { code, grades } = grade('missing', 'split', '--stage', '1,snapshots', '--from', '4');
    const absent = { status: 'error', id: 'lab/load', seeds: 0 };
    expect(code).toBe(1);
    expect(grades).toMatchObject([
      { submission: 'missing', passed: false, stages: [absent, absent] },
      {
        submission: 'split',
        passed: false,
        stages: [
          { stage: 1, name: 'elections', status: 'passed', seeds: 2 },
          { stage: 5, status: 'failed', seeds: 0, seed: 4, members: 3, id: 'lab/compaction' },
        ],
      },
    ]);
  });

  it("ignores the submission's stages and packages, and writes nothing into it", () => {
    const folder = write('edited', {
      'raft.ts': referenceSource,
      'package.json': '{',
      'stages/1-elections.ts': 'throw 1;',
      'node_modules/detcd/index.js': 'throw 1;',
    });
    const before = readdirSync(folder, { recursive: true });
    expect(grade('edited', '--stage', '1')).toMatchObject({ code: 0, grades: [{ passed: true }] });
    expect(readdirSync(folder, { recursive: true })).toEqual(before);
  });

  it.for([
    ['a syntax error', after(topLevel, 'const = ;'), 'error', 'lab/load', topLevel],
    ['an error at the top level', after(topLevel, 'missing();'), 'error', 'lab/load', topLevel],
    ['a loop at the top level', after(topLevel, 'for (;;);'), 'failed', 'lab/endless-loop', topLevel],
    ['a loop in a handler', after(handler, 'while (term > 0);'), 'failed', 'lab/endless-loop', handler],
    ['an error in a handler', after(handler, 'missing();'), 'failed', 'process/no-failure', handler],
    ['process.exit(0)', after(handler, 'process.exit(0);'), 'failed', 'process/no-failure', handler],
    ['a storm', storm, 'failed', 'process/no-storm', 'machine.send(to, message)'],
  ] as const)('reports %s with its line', ([, edit, status, id, text]) => {
    write('broken', { 'raft.ts': edited([edit]) });
    expect(grade('broken', '--stage', '1').grades[0]?.stages).toMatchObject([
      { status, id, location: { file: 'raft.ts', line: lineOf(text) } },
    ]);
  });

  it('reports the same seed for any number of jobs, as `lab test` does', () => {
    // Seed 1 fails late, and seed 2 at once.
    const failing = 'machine.after(peers.length > 2 ? 0 : 14_000, () => missing());';
    const folder = createLab('late', edited([['machine.show(', `${failing} machine.show(`]]));
    for (const jobs of ['1', '2'])
      expect(grade('late', '--stage', '2', '--jobs', jobs).grades[0]?.stages).toMatchObject([
        { seed: 1, seeds: 0, id: 'process/no-failure' },
      ]);
    expect(detcdIn(folder, 'lab', 'test', '2').out).toMatch(/seed 1 with 3 members[^]*process\/no-failure/);
  });

  it('aborts a stage at its time limit', () => {
    write('slow', { 'raft.ts': referenceSource });
    const { grades } = grade('slow', '--stage', '1', '--seeds', '1000000', '--time', '1s');
    expect(grades[0]?.stages).toMatchObject([{ status: 'error', id: 'lab/time-limit' }]);
  });
});
