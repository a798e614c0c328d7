/** Passing runs in default directories are bounded, and nothing else in runs/ is ever deleted. */
import {
  appendFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { recordPass } from '../../sim/files/passed_runs.ts';
import { readRunFile } from '../../sim/files/run_files.ts';
import { project } from '../sim/runtimes/node/project.ts';
import { detcdIn } from './run_here.ts';

/** Writes and records a pass, and returns its directory. */
function pass(runs: string, name: string): string {
  const directory = join(runs, name);
  mkdirSync(directory, { recursive: true });
  writeFileSync(join(directory, 'trace.detcd'), 'trace');
  recordPass(directory, ['trace.detcd']);
  return directory;
}

/** Records enough passes to displace all earlier ones. Returns the earlier directories that remain. */
function survivors(runs: string): string[] {
  const earlier = readdirSync(runs).filter((name) => !name.startsWith('.'));
  for (const marker of earlier.map((name) => join(runs, name, '.passed')))
    if (existsSync(marker)) utimesSync(marker, 1, 1);
  for (let number = 0; number < 10; number++) pass(runs, `later-${number}`);
  return earlier.filter((name) => existsSync(join(runs, name)));
}

const newRuns = (): string => join(project({}), 'runs');

it('keeps the ten passes that were last written or read', () => {
  const runs = newRuns();
  for (let number = 0; number < 10; number++)
    utimesSync(join(pass(runs, `${number}`), '.passed'), number, number);
  expect(() => readRunFile(join(runs, '0'))).toThrow('trace.detcd');
  for (const name of ['a', 'b']) pass(runs, name);
  expect(readdirSync(runs).join('')).toBe('03456789ab');
});

it.each<[string, (directory: string) => void, string[]]>([
  ['nothing', () => undefined, []],
  ['a rename', (at) => renameSync(at, `${at}2`), ['a2']],
  ['a copy', (at) => cpSync(at, `${at}2`, { recursive: true, preserveTimestamps: true }), ['a2']],
  ['a new file', (at) => writeFileSync(join(at, '.notes'), ''), ['a']],
  ['a new directory', (at) => mkdirSync(join(at, 'fork')), ['a']],
  ['a write', (at) => appendFileSync(join(at, 'trace.detcd'), 'more'), ['a']],
  [
    'a new file and another pass',
    (at) => {
      writeFileSync(join(at, 'notes'), '');
      recordPass(at, ['trace.detcd']);
    },
    ['a'],
  ],
  [
    'a move behind a link',
    (at) => {
      renameSync(at, `${at}2`);
      symlinkSync(`${at}2`, at, 'junction');
    },
    ['a', 'a2'],
  ],
])('after %s, only an unchanged pass is deleted', (_, change, kept) => {
  const runs = newRuns();
  change(pass(runs, 'a'));
  expect(survivors(runs)).toEqual(kept);
});

it('deletes nothing if runs/ is a link', () => {
  const runs = newRuns();
  symlinkSync(join(project({ 'elsewhere/file': '' }), 'elsewhere'), runs, 'junction');
  pass(runs, 'a');
  expect(survivors(runs)).toEqual(['a', 'file']);
});

describe('a command', () => {
  const checks = {
    0: "unique(logs('charged'), 'id')",
    1: "unique(logs('charged'), 'amount')",
    3: "unique(logs('charge'), 'id')",
  };

  /** Runs a command on a scenario that ends with this exit code. */
  function detcd(folder: string, code: keyof typeof checks, command: string, ...flags: string[]): void {
    const source = `import { callback, unique } from 'detcd';
      const charge = ({ log }) => ([1, 2].forEach((id) => log('charged', { id, amount: 5 })), {});
      export default {
        machines: { app: callback(charge, { count: 1 }) },
        durationMs: 1000,
        nemesis: { faults: [] },
        check: ({ logs }) => ${checks[code]},
      };`;
    writeFileSync(join(folder, 's.mjs'), source);
    expect(detcdIn(folder, command, './s.mjs', ...flags)).toMatchObject({ code });
  }

  it('keeps a failure and an inconclusive run after the same seed has passed', { tags: 'slow' }, () => {
    const folder = project({});
    detcd(folder, 1, 'run');
    const failure = readFileSync(join(folder, 'runs/s-1/trace.detcd'));
    for (const code of [3, 0, 0] as const) detcd(folder, code, 'run');
    expect(['s-1.3', 's-1.4'].map((name) => existsSync(join(folder, 'runs', name)))).toEqual([true, false]);
    expect(survivors(join(folder, 'runs'))).toEqual(['s-1', 's-1.2']);
    expect(readFileSync(join(folder, 'runs/s-1/trace.detcd'))).toEqual(failure);
  });

  it('replaces a failure or its shrunk run only with the same run', { tags: 'slow' }, () => {
    const folder = project({});
    for (const flags of [[], ['--members=2'], ['--verbose']]) detcd(folder, 1, 'run', ...flags);
    for (const run of ['runs/s-1', 'runs/s-1.2']) detcdIn(folder, 'shrink', run, '--attempts=3');
    expect(survivors(join(folder, 'runs'))).toEqual(['s-1', 's-1.2', 'shrunk-s-1', 'shrunk-s-1.2']);
  });

  it('keeps a failure that --out has written over a default one', { tags: 'slow' }, () => {
    const folder = project({});
    for (const flags of [[], ['--seed=9', '--out=runs/s-1'], []]) detcd(folder, 1, 'run', ...flags);
    expect(readRunFile(join(folder, 'runs/s-1')).info.seed).toBe('9');
  });

  it('keeps the file of --coverage if it is rejected', { tags: 'slow' }, () => {
    const folder = project({ 'a.info': 'kept', 'out/results.jsonl': 'x\n' });
    expect(detcdIn(folder, 'swarm', 'split-vote', '--coverage=a.info', '--out=out').code).toBe(2);
    expect(readFileSync(join(folder, 'a.info'), 'utf8')).toBe('kept');
  });

  it('keeps a directory that was named before or after it was a default', { tags: 'slow' }, () => {
    const folder = project({});
    for (const flags of [['--out=runs/s-1'], [], ['--out=runs/s-1.2'], []]) detcd(folder, 0, 'run', ...flags);
    expect(survivors(join(folder, 'runs'))).toEqual(['s-1', 's-1.2']);
  });

  it('deletes a swarm only if it passed in a default directory of its own', { tags: 'long' }, () => {
    const folder = project({});
    const swarm = (code: keyof typeof checks, ...flags: string[]): void =>
      detcd(folder, code, 'swarm', '--seeds=2', '--jobs=1', ...flags);
    swarm(0, '--shard=1/2');
    swarm(0, '--out=runs/swarm-2');
    swarm(0, '--resume');
    for (const code of [0, 1, 3] as const) swarm(code);
    expect(survivors(join(folder, 'runs'))).toEqual(['swarm', 'swarm-2', 'swarm-4', 'swarm-5']);
  });
});
