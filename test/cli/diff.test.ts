import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { findScenario } from '../../scenarios/catalogue.ts';
import { firstDifferentEvent } from '../../cli/replay/diff.ts';
import { grouped } from '../../sim/base/format_values.ts';
import { runScenario, type RunRequest } from '../../sim/run/run.ts';
import type { EtcdScenario } from '../../sim/services/etcd/service.ts';
import { encodeRunFile, type RunFile } from '../../sim/trace/codec.ts';
import { Kind } from '../../sim/trace/kinds.ts';
import { Trace } from '../../sim/trace/trace.ts';
import { detcdHere } from './run_here.ts';

let folder = '';
beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'detcd-diff-'));
});
afterAll(() => rmSync(folder, { recursive: true }));

const scenario = findScenario('leader-isolated') as EtcdScenario;

function run(changed: Partial<RunRequest> = {}): RunFile {
  return runScenario({ scenario, seed: '1', members: 3, clients: 2, durationMs: 2000, ...changed });
}

function written(name: string, file: RunFile): string {
  const path = join(folder, name);
  writeFileSync(path, encodeRunFile(file));
  return path;
}

describe('detcd replay --diff', () => {
  it('reports identical runs', { tags: 'slow' }, () => {
    const a = written('a', run());
    const { code, out } = detcdHere('replay', a, '--diff', written('same', run()));
    expect(out).toContain('SAME');
    expect(code).toBe(0);
  });

  it("accepts a run's output folder", { tags: 'slow' }, () => {
    mkdirSync(join(folder, 'run'));
    const trace = written(join('run', 'trace.detcd'), run());
    expect(detcdHere('replay', join(folder, 'run'), '--diff', trace)).toMatchObject({ code: 0, err: '' });
    expect(detcdHere('replay', folder, '--diff', trace).err).toContain(
      'found a directory without trace.detcd',
    );
  });

  it(
    'shows the first differing event, the events before it, and both continuations',
    { tags: 'slow' },
    () => {
      const first = run();
      const { faultSchedule } = first.info;
      const crash = { kind: 'crash', member: 2, mode: 'drop', atNs: 1_500_000_000 } as const;
      const second = run({ faultSchedule: [...faultSchedule, crash].sort((x, y) => x.atNs - y.atNs) });
      const [a, b] = [written('a', first), written('b', second)];
      const { code, out } = detcdHere('replay', a, '--diff', b, '--rows', '3', '--json');
      expect(code).toBe(1);
      const found = JSON.parse(out) as Record<'before' | 'a' | 'b' | 'heads', string[]> & { event: number };
      expect(found.before).toHaveLength(3);
      expect(found.b[0]).toBe('1.500000 s world: crash n2, unsynced writes are lost');
      expect(found.a[0]).not.toBe(found.b[0]);
      expect(found.heads.join()).toMatch(/^fault \d+: .*at 1\.500 s {2}crash n2/);
      // Cross-check the first differing event with a linear scan, which does not rely on digests.
      let same = 0;
      const facts = ({ trace }: RunFile, at: number): unknown =>
        [trace.timesNs[at], trace.kinds[at], trace.lanes[at], trace.causes[at]].join();
      while (facts(first, same) === facts(second, same)) same++;
      expect(found.event).toBe(same);
      const text = detcdHere('replay', a, '--diff', b).out;
      expect(text).toContain(`DIFFERENT  from event ${grouped(same)} on`);
      expect(text).toContain(`\n  A ${found.a[0]}`);
      expect(text).toContain(`\n  B ${found.b[0]}`);
    },
  );

  it('reports different options and seeds', { tags: 'slow' }, () => {
    const [a, b] = [written('a', run()), written('other', run({ seed: '2', clients: 1 }))];
    const { out, code } = detcdHere('replay', a, '--diff', b);
    expect(code).toBe(1);
    expect(out).toContain('seed: 1 and 2');
    expect(out).toContain('clients: 2 and 1');
  });

  it.each([
    [[], "'--diff <RUN>' argument missing"],
    [['a', 'b', 'c'], 'too many arguments'],
    [['b', 'missing.detcd'], "missing.detcd: can't read it: no such file or directory"],
    [['a', 'b', '--rows', '0'], '--rows: expected a whole number from 1 to 1000, got "0"'],
  ])('rejects %j with a message and exit code 2', (args, message) => {
    const { code, err, out } = detcdHere('replay', '--diff', ...args);
    expect(err).toContain(message);
    expect({ code, out }).toEqual({ code: 2, out: '' });
  });
});

describe('the first different event', () => {
  const { info } = run();
  const traced = (notes: readonly string[]): RunFile => {
    const trace = new Trace();
    notes.forEach((note, i) => {
      trace.nowNs = i;
      trace.add(Kind.note, 0, -1, trace.string(note));
    });
    return { info, trace };
  };

  it('is found when only a string differs, and not its index in the string table', () => {
    const a = traced(['x', 'y', 'x', 'z']);
    expect(firstDifferentEvent(a, traced(['x', 'y', 'x', 'z']))).toBe(null);
    expect(firstDifferentEvent(a, traced(['x', 'y', 'x', 'other']))).toBe(3);
    expect(firstDifferentEvent(a, traced(['x', 'other', 'x', 'z']))).toBe(1);
    expect(firstDifferentEvent(a, traced(['x', 'other', 'x', 'x']))).toBe(1);
    expect(firstDifferentEvent(a, traced(['x', 'y', 'y', 'z']))).toBe(2);
  });

  it('is the end of the shorter trace if that is a prefix of the other', () => {
    const a = traced(['x', 'y', 'x']);
    expect(firstDifferentEvent(a, traced(['x', 'y']))).toBe(2);
    expect(firstDifferentEvent(traced([]), a)).toBe(0);
  });
});
