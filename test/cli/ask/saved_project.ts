import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect } from 'vitest';
import { installIn } from '../../sim/search/swarm/my_scenario.ts';
import { testMsMax } from '../../support/timeouts.ts';
import { detcdIn } from '../run_here.ts';

/** A project for all tests of a suite. Its scenario.mjs has run once, into the directory `run`. */
export function savedProject(files: Readonly<Record<string, string>>, ...flags: string[]) {
  const project = {
    folder: '',
    output: '',
    write(name: string, text: string): void {
      mkdirSync(dirname(join(project.folder, name)), { recursive: true });
      writeFileSync(join(project.folder, name), text);
    },
    /** Runs `detcd show run` with the words of `line`, and then `more`. */
    show: (line: string, ...more: string[]) =>
      detcdIn(project.folder, 'show', 'run', ...line.split(' '), ...more),
    answer(this: void, line: string, ...more: string[]) {
      const { code, out, err } = project.show(line, ...more, '--json');
      expect(code, err).toBe(0);
      return JSON.parse(out);
    },
    problem(this: void, line: string, ...more: string[]): string {
      const { code, out, err } = project.show(line, ...more);
      expect(code, out + err).toBe(2);
      return err;
    },
  };
  beforeAll(() => {
    project.folder = mkdtempSync(join(tmpdir(), 'detcd-ask-'));
    installIn(project.folder);
    for (const [name, text] of Object.entries({ 'package.json': '{}', ...files })) project.write(name, text);
    const { out, err } = detcdIn(project.folder, 'run', './scenario.mjs', '--out', 'run', ...flags);
    expect(existsSync(join(project.folder, 'run/trace.detcd')), out + err).toBe(true);
    project.output = out;
  }, testMsMax);
  afterAll(() => rmSync(project.folder, { recursive: true }));
  return project;
}
