import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { findScenario } from '../../../../scenarios/catalogue.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import type { EtcdScenario } from '../../../../sim/services/etcd/service.ts';
import { decodeRunFile, encodeRunFile } from '../../../../sim/trace/codec.ts';
import { detcdHere } from '../../../cli/run_here.ts';
import { withStoredFaults } from '../../../support/fault_schedules.ts';

let folder = '';
beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'detcd-shrink-'));
  const scenario = findScenario('power-failure') as EtcdScenario;
  const sizes = { members: 3, clients: 2, durationMs: 3000 };
  const request = withStoredFaults({ scenario, seed: '34', ...sizes, bugs: ['respond-before-fsync'] });
  writeFileSync(join(folder, 'failing.detcd'), gzipSync(encodeRunFile(runScenario(request))));
});
afterAll(() => rmSync(folder, { recursive: true }));

const small = ['--members', '3', '--clients', '2', '--duration', '3s'];
const bug = ['--bug', 'respond-before-fsync'];

function read(path: string) {
  return decodeRunFile(gunzipSync(readFileSync(path)));
}

describe('detcd shrink', () => {
  it('shrinks a trace, lists what remains, and writes a file that replays', () => {
    const failingTrace = join(folder, 'failing.detcd');
    const out = join(folder, 'small');
    const shrunk = detcdHere('shrink', failingTrace, '--attempts', '40', '--out', out);
    expect(shrunk.code).toBe(0);
    expect(shrunk.err).toMatch(/^(shrink .*\n)*seed \d+ fails .*\n((shrink|explain) .*\n)*$/);
    expect(shrunk.out).toMatch(/^SHRUNK [^]*before +4 faults, 3 members, 3 s/);
    expect(shrunk.out).toMatch(/Nothing more|More --attempts/);
    expect(shrunk.out).toContain(`reproduce  npx detcd replay ${join(out, 'trace.detcd')}`);
    const { info } = read(join(out, 'trace.detcd'));
    expect(info.faultSchedule.length).toBeLessThan(read(failingTrace).info.faultSchedule.length);
    const replayed = detcdHere('replay', join(out, 'trace.detcd'));
    expect(replayed.code).toBe(1);
    expect(replayed.out).toContain('identical to');
  });

  it('takes a scenario and a seed, and prints JSON', () => {
    const args = ['shrink', 'recorded-majority-crash', '--seed', '14', '--duration', '14s', ...bug];
    const { code, out } = detcdHere(...args, '--attempts', '2', '--no-out', '--json');
    expect(code).toBe(0);
    const report = JSON.parse(out) as {
      before: object;
      left: string[];
      violation: { id: string };
      files: null;
    };
    expect(report.before).toEqual({ members: 5, clients: 5, durationMs: 14_000, faults: 13 });
    expect(report.violation.id).toBe('raft/commit-quorum');
    expect(report.files).toBe(null);
  });

  it('gives the same result with one thread and with three', { timeout: 1_200_000 }, () => {
    const shrunk = (jobs: string) => {
      const args = ['shrink', join(folder, 'failing.detcd'), '--attempts', '45'];
      const { code, out } = detcdHere(...args, '--no-out', '--json', '--jobs', jobs);
      expect(code).toBe(0);
      return JSON.parse(out) as { tried: number; accepted: number; info: { digest: string } };
    };
    const [one, three] = [shrunk('1'), shrunk('3')];
    expect(three.info.digest).toBe(one.info.digest);
    expect([three.tried, three.accepted]).toEqual([one.tried, one.accepted]);
  });

  it('rejects a run that passes', () => {
    const { code, err } = detcdHere(
      'shrink',
      'split-vote',
      '--members',
      '1',
      '--clients',
      '1',
      '--duration',
      '1s',
    );
    expect(err).toBe('detcd shrink: the run passes: there is no violation to shrink.\n');
    expect(code).toBe(1);
  });
});

describe('detcd fork', () => {
  const crash = ['--inject', '{"kind":"crash","member":2,"mode":"drop"}'];

  it('injects faults from the given time on, and writes a file that replays', () => {
    const args = [
      'replay',
      'rolling-restart',
      ...small,
      '--at',
      '1.5s',
      ...crash,
      '--out',
      join(folder, 'fork'),
    ];
    const { out } = detcdHere(...args, '--inject', '{"kind":"note","text":"later","atMs":2000.5}');
    expect(out).toMatch(/fork +fork-1\.5s, at 1\.500 s of the run with digest [0-9a-f]{16}/);
    expect(out).toContain('1.500000 s world: crash n2, unsynced writes are lost');
    const { info } = read(join(folder, 'fork', 'trace.detcd'));
    expect(info.faultSchedule).toContainEqual({
      atNs: 1_500_000_000,
      kind: 'crash',
      member: 2,
      mode: 'drop',
    });
    expect(info.faultSchedule).toContainEqual({ atNs: 2_000_500_000, kind: 'note', text: 'later' });
    expect(detcdHere('replay', join(folder, 'fork', 'trace.detcd')).out).toContain('identical to');
  });

  it('reproduces the original run if no fault is added', () => {
    const args = ['replay', 'rolling-restart', ...small, '--at', '1s', '--no-out'];
    for (const rest of ['recorded', 'nemesis']) {
      expect(detcdHere(...args, '--rest', rest).out).toContain('nowhere: it is the same run');
    }
    expect(detcdHere(...args, '--rest', 'nothing').out).toMatch(/differs +from event [\d,]+ on/);
  });
});

describe('a fault schedule that no run recorded', () => {
  it('is rejected if it names a member that does not exist', () => {
    const { info, trace } = read(join(folder, 'failing.detcd'));
    const faultSchedule = [{ atNs: 5, kind: 'pause', member: 9 } as const, ...info.faultSchedule];
    const path = join(folder, 'written.detcd');
    writeFileSync(path, encodeRunFile({ info: { ...info, faultSchedule }, trace }));
    for (const command of ['replay', 'shrink']) {
      const { code, err, out } = detcdHere(command, path);
      expect(err).toContain('(pause): `member` is 9, which is not');
      expect({ code, out }).toEqual({ code: 2, out: '' });
    }
  });
});

it.each([
  [['shrink', 'missing.detcd'], "missing.detcd: can't read it: no such file or directory"],
  [['shrink', 'nonsense'], 'there is no scenario "nonsense"'],
  [['shrink', './x.detcd', '--seed', '3'], '--seed: ./x.detcd is a trace, which already fixes'],
  [['shrink', 'split-vote', '--attempts', 'many'], '--attempts: expected a whole number'],
  [
    ['shrink', 'split-vote', '--import', 'x'],
    '--import applies only to a trace, but split-vote is a scenario',
  ],
  [['replay', 'split-vote', '--inject', '{}'], '--inject applies only with --at'],
  [['replay', 'split-vote', '--at', 'end'], '--at: expected the virtual time of the fork'],
  [
    ['replay', 'split-vote', '--at', '99h'],
    'expected a time after 0 and no later than the end of the fault phase at',
  ],
  [
    ['replay', 'split-vote', '--at', '1s', '--rest', 'all'],
    "'--rest <WHAT>' argument 'all' is invalid. Allowed choices are recorded, nothing, nemesis",
  ],
  [
    ['replay', 'split-vote', '--at', '1s', '--label', 'a/b'],
    "--label: expected letters, digits, '-', '_' and '.'",
  ],
  [['replay', 'split-vote', '--at', '1s', '--inject', '{'], '--inject: expected JSON such as'],
  [['replay', 'split-vote', '--at', '1s', '--inject', '[]'], '--inject: expected JSON such as'],
  [
    ['replay', 'split-vote', '--at', '1s', '--inject', '{"kind":"zap"}'],
    'has this fault. The kinds are crash,',
  ],
  [
    [
      'replay',
      'split-vote',
      '--at',
      '1s',
      '--inject',
      '{"kind":"failpoint","member":1,"site":"raftBeforSave","skip":0}',
    ],
    'there is no failpoint "raftBeforSave". Did you mean raftBeforeSave?',
  ],
  [
    ['replay', 'split-vote', '--duration', '2s', '--at', '1s', '--inject', '{"kind":"heal","atMs":3}'],
    'a fork at 1 s cannot add a fault before its own time',
  ],
  [['etcd', 'explore', 'split-vote'], 'too many arguments'],
  [['etcd', 'explore', '--members', '9'], '--members: expected a whole number from 1 to 4, got "9"'],
  [['etcd', 'explore', '--bug', 'gremlin'], 'there is no injectable bug "gremlin"'],
  [['etcd', 'explore', '--seed', '3'], "unknown option '--seed'"],
])('rejects %j with a message and exit code 2', (args, message) => {
  const { code, out, err } = detcdHere(...args);
  expect(err).toContain(message);
  expect(err).not.toMatch(/\n\s+at /);
  expect({ code, out }).toEqual({ code: 2, out: '' });
});

describe('detcd etcd explore', () => {
  it('reports how much it explored', () => {
    const { code, out } = detcdHere('etcd', 'explore', '--depth', '4');
    expect(code).toBe(0);
    expect(out).toContain('PASSED  no violation on any path of 4 actions');
    expect(out).toMatch(/states +\d+ distinct/);
  });

  it('prints a shortest path to a violation', () => {
    const { code, out } = detcdHere('etcd', 'explore', '--bug', 'respond-before-fsync', '--proposals', '0');
    expect(code).toBe(1);
    expect(out).toMatch(
      / {4}1 {2}n\d campaigns\n[^]*FAILED {2}election safety: n\d and n\d lead in term 2\n/,
    );
  });

  it('lists the injected bugs that it cannot reach', () => {
    const explored = (name: string): string =>
      detcdHere('etcd', 'explore', '--depth', '4', '--bug', `${name},respond-before-fsync`).out;
    expect(explored('local-reads')).toContain('not reached local-reads: ');
    expect(explored('commit-earlier-term')).not.toContain('not reached');
  });
});
