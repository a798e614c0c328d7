import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, sep } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { gunzipSync, gzipSync } from 'node:zlib';
import { type CliResult, bin, detcdHere, detcdIn } from './run_here.ts';
import { commands } from '../../cli/command_line.ts';
import { project } from '../sim/runtimes/node/project.ts';

let folder = '';

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'detcd-cli-'));
});
afterAll(() => rmSync(folder, { recursive: true }));

function detcd(...args: string[]): CliResult {
  return detcdIn(folder, ...args);
}

const idleScenario =
  "import { etcd } from 'detcd'; export default { machines: { etcd: etcd() }, durationMs: 100 };";
const short = ['--members', '3', '--clients', '2', '--duration', '3s'];

describe('detcd', () => {
  it('prints help without arguments, with --help, and for each command', { tags: 'slow' }, () => {
    expect(detcd().code).toBe(2);
    expect(detcdHere('--help')).toMatchObject({ code: 0, err: '' });
    for (const { name: command } of commands) {
      const { code, out } = detcdHere(command, '--help');
      expect(code).toBe(0);
      expect(out).toContain(`Usage: detcd ${command}`);
    }
    expect(detcd('--version').out).toMatch(/^\d+\.\d+\.\d+\n$/);
  });

  it('lists at least six scenarios, as text and as JSON', () => {
    const names = (JSON.parse(detcdHere('list', '--json').out) as { name: string }[]).map(({ name }) => name);
    expect(names.length).toBeGreaterThanOrEqual(6);
    const { out } = detcdHere('list');
    for (const name of names) expect(out).toContain(name);
  });

  it(
    'runs a scenario, writes a trace and a report, and prints the reproduce command',
    { tags: 'slow' },
    () => {
      const { code, out, err } = detcd(
        'run',
        'leader-isolated',
        '--seed',
        '3',
        ...short,
        '--out',
        'first',
        '--verbose',
      );
      expect(err).not.toContain('fails');
      expect(code).toBe(0);
      expect(out).toContain('PASSED');
      const reproduce = /reproduce\s+npx detcd (.*)/.exec(out)?.[1] ?? '';
      const digest = /digest +([0-9a-f]{16})/.exec(out)?.[1] ?? 'none';
      const repeated = detcd(...reproduce.split(' '), '--no-out', '--json');
      expect((JSON.parse(repeated.out) as { digest: string }).digest).toBe(digest);
      const page = readFileSync(join(folder, 'first', 'report.html'), 'utf8');
      expect(page).toContain(readFileSync(join(folder, 'first', 'trace.detcd')).toString('base64'));
    },
  );

  it(
    'explains an injected bug, and both the reproduce command and the trace fail again',
    { tags: 'long' },
    () => {
      const first = detcd(
        'run',
        'power-failure',
        '--seed',
        '2',
        '--members',
        '3',
        '--duration',
        '15s',
        '--bug',
        'respond-before-fsync',
        '--out',
        'red',
      );
      expect(first.code).toBe(1);
      // The seed decides which check fails first. Whitespace is normalized to ignore line wrapping.
      const output = first.out.replaceAll(/\s+/g, ' ');
      expect(output).toMatch(/^FAILED .*?\((history\/linearizability|raft\/commit-quorum)\)/);
      const reproduce = /reproduce\s+npx detcd (.*)/.exec(first.out)?.[1] ?? '';
      const second = detcdHere(...reproduce.split(' '), '--no-out');
      expect(second.code).toBe(1);
      expect(first.out.startsWith(second.out)).toBe(true);
      const replayed = detcdHere('replay', join(folder, 'red', 'trace.detcd'));
      expect(replayed.code).toBe(1);
      expect(replayed.out).toContain('identical to');
    },
  );

  it('replays a trace to the same digest, gzipped or not', { tags: 'slow' }, () => {
    detcdHere('run', 'rolling-restart', ...short, '--out', join(folder, 'replayed'));
    const trace = join(folder, 'replayed', 'trace.detcd');
    const { code, out } = detcdHere('replay', trace);
    expect(out).toContain('identical to');
    expect(code).toBe(0);
    writeFileSync(join(folder, 'raw.detcd'), gunzipSync(readFileSync(trace)));
    expect(
      (JSON.parse(detcdHere('replay', join(folder, 'raw.detcd'), '--json').out) as { same: boolean }).same,
    ).toBe(true);
  });

  it('checks determinism in one process and across two', { tags: 'long' }, () => {
    const { code, out } = detcd('check', '--determinism', 'crash-storm', '--seed', '5', ...short, '--json');
    expect(code).toBe(0);
    const { same, digests } = JSON.parse(out) as { same: boolean; digests: Record<string, string> };
    expect(same).toBe(true);
    expect(new Set(Object.values(digests)).size).toBe(1);
  });

  it('checks the determinism of a scenario whose file prints', { tags: 'long' }, () => {
    const own = project({ 'prints.mjs': `console.log('loaded'); ${idleScenario}` });
    expect(detcdIn(own, 'check', '--determinism', './prints.mjs')).toMatchObject({ code: 0, err: '' });
  });

  it('exits quietly when the reader of its output closes the pipe', { tags: 'long' }, () => {
    // The output must exceed a pipe's buffer, so that the command is still writing when `head` exits.
    expect(detcdHere('etcd', 'bugs', '--json').out.length).toBeGreaterThan(70_000);
    const line = `"${process.execPath}" "${bin}" etcd bugs --json | head -c 1`;
    const { stdout, stderr } = spawnSync('sh', ['-c', line], { encoding: 'utf8' });
    expect({ stdout, stderr }).toEqual({ stdout: '{', stderr: '' });
  });

  it('waits for a slow reader of its output', { tags: 'long' }, () => {
    const line = `"${process.execPath}" "${bin}" etcd bugs --json | (read first; sleep 3; echo "$first"; cat)`;
    expect(spawnSync('sh', ['-c', line], { encoding: 'utf8' }).stdout).toBe(
      detcdHere('etcd', 'bugs', '--json').out,
    );
  });

  it.each([
    ['a service', '', 2, 'detcd init'],
    ['a scenario', idleScenario, 0, 'PASSED'],
  ])(
    'exits after it has loaded %s that leaves a server listening',
    { tags: 'long' },
    (_, rest, code, text) => {
      const listen = "import net from 'node:net'; net.createServer().listen(0, '127.0.0.1');";
      const result = detcdIn(project({ 'listens.mjs': listen + rest }), 'run', './listens.mjs');
      expect(result.out + result.err).toContain(text);
      expect(result.code).toBe(code);
    },
  );

  it.each([
    [['frobnicate'], "unknown command 'frobnicate'\n`detcd --help` lists the commands."],
    [['swram'], "unknown command 'swram'\n(Did you mean swarm?)"],
    [['run', 'crash-strom'], 'Did you mean crash-storm?'],
    [['run', 'split-vote', '--bug', 'local-read'], 'Did you mean local-reads?'],
    [['run'], "missing required argument 'SCENARIO'"],
    [['run', 'leader-isolate'], 'there is no scenario "leader-isolate". Did you mean leader-isolated?'],
    [['run', 'nonsense'], 'there is no scenario "nonsense". `detcd list` shows all of them.'],
    [['run', 'split-vote', 'split-vote'], 'too many arguments'],
    [['run', 'split-vote', '--sed', '3'], "unknown option '--sed'\n(Did you mean --seed?)"],
    [['run', 'split-vote', '--seed'], "'--seed <N>' argument missing"],
    [['run', 'split-vote', '--out', ''], '--out needs a value'],
    [['fleet', 'stauts'], 'Did you mean status?'],
    [['fleet', 'status', '--bd=postgres://me:secret@host'], "unknown option '--bd=postgres://...'"],
    [['run', 'split-vote', '--json=yes'], "unknown option '--json=yes'"],
    [['run', 'split-vote', '--seed', '-4'], '--seed'],
    [
      ['run', 'split-vote', '--seed', 'x'],
      '--seed: expected a whole number from 0 to 9007199254740991, got "x"',
    ],
    [['run', 'split-vote', '--members', '0'], '--members: expected a whole number from 1 to 51, got "0"'],
    [
      ['run', 'split-vote', '--members', '1000'],
      '--members: expected a whole number from 1 to 51, got "1000"',
    ],
    [['run', 'split-vote', '--clients', '1e9'], '--clients: expected a whole number'],
    [['run', 'split-vote', '--duration', '30'], '--duration: expected a time from 1s to 24h'],
    [['run', 'split-vote', '--duration', '999h'], '--duration: expected a time from 1s to 24h'],
    [
      ['run', 'split-vote', '--bug', 'gremlin'],
      'there is no injectable bug "gremlin". `detcd etcd bugs` lists them.',
    ],
    [['list', 'no-such-word'], 'no scenario matches "no-such-word"'],
    [['show', 'log'], '"log" is not a question. Did you mean logs?'],
    [['check', 'split-vote'], 'Add --determinism'],
    [['replay', 'missing.detcd'], "missing.detcd: can't read it: no such file or directory"],
    [['replay', '.'], '.: expected a trace file, found a directory'],
  ])('rejects %j with a message and exit code 2', (args, message) => {
    const { code, out, err } = detcdHere(...args);
    expect(err).toContain(message);
    expect(err).not.toMatch(/\n\s+at /);
    expect(out).toBe('');
    expect(code).toBe(2);
  });

  it('names a damaged or foreign file, with what was expected and found', { tags: 'slow' }, () => {
    detcdHere('run', 'split-vote', ...short, '--out', join(folder, 'sound'));
    const sound = gunzipSync(readFileSync(join(folder, 'sound', 'trace.detcd')));
    const damaged = Buffer.from(sound);
    const inRunInfo = 200;
    damaged[inRunInfo] = (damaged[inRunInfo] as number) ^ 0x10;
    const cases: readonly (readonly [string, Uint8Array, RegExp])[] = [
      [
        'bits.detcd',
        gzipSync(damaged),
        /^bits\.detcd: damaged in section "run info": expected crc [0-9a-f]+, found [0-9a-f]+\n$/,
      ],
      ['cut.detcd', sound.subarray(0, 100), /^cut\.detcd: truncated in section/],
      [
        'gzip.detcd',
        gzipSync(sound).subarray(0, 200),
        /^gzip\.detcd: damaged: expected a complete gzip stream/,
      ],
      [
        'foreign.png',
        Buffer.from('\u0089PNG\r\n'),
        /^foreign\.png: not a detcd trace: expected it to begin with "detcdtrc"/,
      ],
      ['empty', Buffer.alloc(0), /^empty: not a detcd trace: .* found an empty file/],
    ];
    for (const [name, bytes, message] of cases) {
      writeFileSync(join(folder, name), bytes);
      const { code, err } = detcdHere('replay', join(folder, name));
      expect(err.replace(folder + sep, '')).toMatch(message);
      expect(code).toBe(2);
    }
  });

  it('reports why it cannot write its output', { tags: 'slow' }, () => {
    writeFileSync(join(folder, 'in-the-way'), '');
    const { code, err } = detcdHere('run', 'split-vote', ...short, '--out', join(folder, 'in-the-way'));
    expect(err.replace(folder + sep, '')).toMatch(/^--out in-the-way: can't write there: /);
    expect(code).toBe(2);
  });
});
