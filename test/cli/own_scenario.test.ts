import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parse } from 'shell-quote';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { shellQuote } from '../../core/host/printing.ts';
import { installIn, writeJavaScript } from '../sim/search/swarm/my_scenario.ts';
import { detcdHere } from './run_here.ts';

let folder = '';
let file = '';
beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'detcd-own-'));
  installIn(folder);
  file = writeJavaScript(folder);
});
afterAll(() => rmSync(folder, { recursive: true }));

const short = ['--duration', '1s', '--members', '1', '--clients', '1'];

it("the replay command for a user's scenario names its file, and works", { tags: 'slow' }, () => {
  const { out } = detcdHere('replay', file, ...short, '--at', '500ms', '--out', join(folder, 'fork'));
  const line = /npx detcd (replay .*)/.exec(out)?.[1] ?? '';
  expect(line).toContain(`--scenario ${shellQuote(file)}`);
  expect(detcdHere(...(parse(line) as string[]))).toMatchObject({ code: 0, err: '' });
});

it('a fork reports the injected faults that had no effect', () => {
  const faults = ['crash', 'crash'].flatMap((kind) => [
    '--inject',
    JSON.stringify({ mode: 'drop', member: 1, kind, atMs: 600 }),
  ]);
  const kill = ['--inject', JSON.stringify({ kind: 'kill', member: 1, atMs: 601 })];
  const { out } = detcdHere(
    'replay',
    'split-vote',
    ...short,
    '--at',
    '500ms',
    '--no-out',
    ...faults,
    ...kill,
  );
  expect(out).toContain('no effect  at 0.601 s  kill n1\n');
  expect(out.match(/no effect/g)).toHaveLength(1);
});

it('a fork accepts the names of machines and groups', { tags: 'long' }, () => {
  const fork = (...faults: object[]) =>
    detcdHere(
      'replay',
      'split-vote',
      '--duration',
      '1s',
      '--at',
      '500ms',
      '--no-out',
      ...faults.flatMap((fault) => ['--inject', JSON.stringify(fault)]),
    );
  const crash = { kind: 'crash', mode: 'drop' };
  const digestOf = ({ out }: { out: string }) => out.match(/\b[0-9a-f]{16}\b/g);
  const byName = fork({ ...crash, member: 'n2' });
  expect(byName.err).toBe('');
  expect(digestOf(byName)).toEqual(digestOf(fork({ ...crash, member: 2 })));
  expect(fork({ kind: 'link', from: ['c1'], to: 'etcd', settings: { lossPer10k: 1 } }).err).toBe('');
  expect(fork({ ...crash, member: 'z' }).err).toContain('`member`: there is no machine "z"');
  const oneByOne = fork(...[1, 2, 3, 4, 5].map((member) => ({ ...crash, member })));
  expect(oneByOne.err).toBe('');
  expect(digestOf(fork({ ...crash, member: 'etcd' }))).toEqual(digestOf(oneByOne));
  expect(fork({ kind: 'flood', count: 1, member: 'etcd' }).err).toContain('name one, such as n1');
});

it("a user's scenario can be checked for determinism", { tags: 'slow' }, () => {
  const { out, err, code } = detcdHere('check', '--determinism', file, ...short);
  expect(err).toBe('');
  expect(out).toMatch(/^plain {2}seed 1 [^]*\nPASSED /);
  expect(code).toBe(0);
});
