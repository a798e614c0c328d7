import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { runScenario } from '../../../scenarios/any_run.ts';
import { hosted } from '../../../sim/runtimes/node/host.ts';
import type { Note, Outcome, Programs } from '../../../sim/runtimes/node/scenario.ts';
import { installIn } from '../../search/swarm/my_scenario.ts';
import { root } from '../../tidy/sources.ts';

/** A person's folder with these files, for one test. */
export function project(files: Readonly<Record<string, string>>): string {
  const folder = mkdtempSync(join(tmpdir(), 'detcd-programs-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  installIn(folder);
  for (const name of ['etcd3', 'vitest'])
    symlinkSync(join(root, 'node_modules', name), join(folder, 'node_modules', name));
  for (const [name, text] of Object.entries({ 'package.json': '{}', ...files }))
    writeFileSync(join(folder, name), text);
  return folder;
}

/** Each file is a machine of its name, unless `more` says otherwise. No fault but those of its story. */
export function simulated(files: Readonly<Record<string, string>>, more: Partial<Programs> = {}, seed = '1') {
  const machines = Object.fromEntries(
    Object.keys(files).map((program) => [program.replace(/\..*/, ''), { program }]),
  );
  const seen = { notes: [] as Note[], exits: [] as Outcome['exits'] };
  const check: Programs['check'] = (outcome) => {
    Object.assign(seen, { notes: outcome.notes(), exits: outcome.exits });
    return more.check?.(outcome);
  };
  const scenario = hosted(
    { machines, story: (story) => story.sleep(0), ...more, check },
    join(project(files), 'test.ts'),
  );
  const { info } = runScenario({ scenario, seed });
  return {
    ...seen,
    info,
    said: seen.notes.map(({ text }) => text),
    red: info.verdict.violations.map(({ sentence }) => sentence),
  };
}
