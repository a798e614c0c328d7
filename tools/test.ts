// `npm test [-- FILE... OPTIONS]`: installs, builds and runs the quick tests. Named files also run their slow
// tests (test/support/tiers.ts). Options go to vitest. Types are checked by `npm run lint`, not here.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { build } from './build_targets.ts';
import { withPatternCheck } from './name_pattern.ts';
import { root, run } from './setup.ts';

await build('program', 'report', 'fleet');
const args = ['run', ...process.argv.slice(2)];
const { parseCLI } = await import('vitest/node');
// With `--help`, parsing would print the help a second time.
const { filter, options } = parseCLI(['vitest', ...args.filter((arg) => !/^(?:-h|--help)$/.test(arg))]);
// No quick test needs the whole viewer. A named file that does need it builds it on demand.
if (options.config || options.tagsFilter) await build('viewer', 'element');
// The tier is selected only here: `runIf` would override a tag's `skip`. Several filters must all match.
if (!options.config) args.push('--tagsFilter=!long');
if (!options.config && !options.tagsFilter && filter.length === 0 && !options.testNamePattern)
  args.push('--tagsFilter=!slow');
// The tests list their missing tools here (see test/support/oracle.ts), so that each is named once, at the end.
const directory = mkdtempSync(join(tmpdir(), 'detcd-skips-'));
const notices = (process.env.DETCD_SKIP_NOTICES = join(directory, 'notices'));
writeFileSync(notices, '');
process.on('exit', () => {
  for (const notice of new Set(readFileSync(notices, 'utf8').split('\n').slice(0, -1)))
    process.stderr.write(`SKIPPED: ${notice}\n`);
  rmSync(directory, { recursive: true });
});
run(process.execPath, [`${root}/node_modules/vitest/vitest.mjs`, ...withPatternCheck(args)]);
