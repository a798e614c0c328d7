/** The steps about what a power loss did to a file that is used later. */
import { expect, it } from 'vitest';
import { none } from '../../../sim/run/properties/findings.ts';
import { scenarioOf } from '../runtimes/node/project.ts';
import { explain, outline } from './support.ts';

it('keeps the needed loss and its fault, among many later faults', { tags: 'slow' }, () => {
  const app = `const fs = require('fs');
    const sync = (path) => fs.fsyncSync(fs.openSync(path));
    if (!fs.existsSync('/data/table.mem')) {
      fs.mkdirSync('/data', { recursive: true });
      fs.writeFileSync('/data/table.mem', '');
      ['/data/table.mem', '/data', '/'].forEach(sync);
      fs.writeFileSync('/data/table.mem', 'rows');
    } else setTimeout(() => fs.statSync('/data/table.mem').size || console.log('cannot-open table.mem'), 500);
    for (const name of ['a', 'b', 'c', 'LOCK']) fs.writeFileSync('/data/' + name, 'pid');
    setInterval(() => {}, 1000);`;
  const scenario = scenarioOf(
    { 'app.cjs': app },
    { durationMs: 2000, recoveryMs: 0, check: ({ logs }) => none(logs('cannot-open')) },
  );
  const faultSchedule = [300e6, 400e6, 500e6, 600e6, 700e6, 800e6].flatMap((atNs) => [
    { atNs, kind: 'crash', member: 1, mode: 'drop' } as const,
    { atNs: atNs + 10e6, kind: 'restart', member: 1 } as const,
  ]);
  const { explanation } = explain({ scenario, faultSchedule }, { hasExperiments: true });
  expect(outline(explanation).join('\n')).toMatch(/writes `rows` to \/data\/table.mem \(.*not synced/);
  expect(explanation.steps.find(({ kind }) => kind === 'fault')?.atNs).toBe(300e6);
});
