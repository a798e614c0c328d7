/** Every command keeps the failure of a saved run, although the runner would list another violation first. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { readRunFile } from '../../sim/files/run_files.ts';
import { project } from '../sim/runtimes/node/project.ts';
import { detcdIn } from './run_here.ts';

/**
 * `app/quorum` fails without a fault. Killing `app` loses the entry. If `other` stays up, the vote is lost
 * at the same time, so shrinking puts another violation of the same property before the failure.
 */
const source = `import { callback, msg } from 'detcd';
const isFixed = false;
const report = (id, ...found) => ({
  id,
  guarantee: id,
  violations: found.filter(Boolean).map((name) => ({ ...msg('app/' + name, 'lost the ' + name), atNs: 9e8 })),
});
export default {
  durationMs: 1000,
  machines: {
    app: callback((machine) => (machine.log('app started'), {}), { count: 1 }),
    other: callback((machine) => (machine.log('other started'), {}), { count: 1 }),
  },
  *nemesis(nemesis) {
    for (const name of ['other', 'app']) {
      yield* nemesis.sleep(100);
      nemesis.kill(name);
      yield* nemesis.sleep(50);
      nemesis.restart(name);
    }
  },
  check({ logs }) {
    const [app, other] = ['app', 'other'].map((name) => logs(name).length > 1);
    return [report('app/quorum', 'quorum'), report('app/durable', app && !other && 'vote', app && !isFixed && 'entry')];
  },
};`;

function shrunkProject() {
  const folder = project({ 'app.mjs': source });
  const detcd = (line: string) => detcdIn(folder, ...line.split(' '));
  const violationsOf = (run: string): string[] =>
    readRunFile(join(folder, run, 'trace.detcd')).info.verdict.violations.map(({ messageId }) => messageId);
  const { code, err } = detcd('shrink app.mjs --property app/durable --out saved');
  expect(code, err).toBe(0);
  expect(violationsOf('saved')).toEqual(['app/entry', 'app/quorum', 'app/vote']);
  return { folder, detcd, violationsOf };
}

describe('a saved failure', { tags: 'long' }, () => {
  it('leads a replay, a fork and a second shrink', () => {
    const { detcd, violationsOf } = shrunkProject();
    for (const command of ['show', 'replay'])
      expect(JSON.parse(detcd(`${command} saved --json`).out).verdict.violations[0].messageId).toBe(
        'app/entry',
      );
    const lines = [
      'shrink saved',
      'shrink saved --property app/durable',
      'replay saved --at 1ms --inject {"kind":"note","text":"forked"}',
    ];
    for (const [at, line] of lines.entries()) {
      const { code, err } = detcd(`${line} --out run${at}`);
      expect(code, err).toBeLessThan(2);
      expect(violationsOf(`run${at}`)[0], line).toBe('app/entry');
    }
    detcd('shrink saved --property app/quorum --out other');
    expect(violationsOf('other')).toEqual(['app/quorum']);
  });

  it('is exported with its faults', () => {
    const { folder, detcd } = shrunkProject();
    expect(detcd('export saved --out a.test.mjs').out).toContain('fails as expected (seed 1, app/durable)');
    expect(readFileSync(join(folder, 'a.test.mjs'), 'utf8')).toContain("nemesis.kill('app')");
  });

  it('is not replaced by another violation once it is fixed', () => {
    const { folder, detcd } = shrunkProject();
    writeFileSync(join(folder, 'app.mjs'), source.replace('isFixed = false', 'isFixed = true'));
    const err = expect.stringContaining('the saved failure (app/durable) did not recur');
    expect(detcd('shrink saved')).toMatchObject({ code: 1, err });
    expect(detcd('export saved --out a.test.mjs')).toMatchObject({ code: 2, err });
    expect(detcd('show saved').out).toContain(' VIOLATION ');
    expect(detcd('replay saved').out).not.toContain(' VIOLATION ');
  });
});
