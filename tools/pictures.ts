// `npm run pictures [-- NAME...]`: takes the pictures of the docs and the thumbnails of the lessons from the
// built viewer. A NAME is a picture of test/e2e/browser/doc_pictures.ts, the id of a lesson, or one of the groups
// `docs`, `thumbnails`, `tour` (docs/how-to/read-a-report.md) and `teach` (docs/how-to/teach.md).
// Default: all.
import { build } from './build_targets.ts';
import { withPatternCheck } from './name_pattern.ts';
import { root, run } from './setup.ts';

/** The patterns of the tests that take a group's pictures on their way. */
const otherTests = { tour: 'read-a-report', teach: 'follows a put by keyboard|records the clip' };

const given = process.argv.slice(2);
const names = given.length > 0 ? given : ['docs', 'thumbnails', ...Object.keys(otherTests)];
// The remaining tests are called "the generated picture > GROUP: NAME".
const patterns = names.map(
  (name) => new Map(Object.entries(otherTests)).get(name) ?? `generated picture > (?:${name}: |.*: ${name}$)`,
);

await build('quick-program', 'viewer');
run(
  process.execPath,
  withPatternCheck([
    `${root}/node_modules/vitest/vitest.mjs`,
    'run',
    '--config=test/e2e/browser/vitest.config.ts',
    `--testNamePattern=${patterns.join('|')}`,
    ...['generated_pictures', 'tour', 'inside', 'teaching'].map((name) => `test/e2e/browser/${name}.test.ts`),
  ]),
  { env: { ...process.env, DETCD_UPDATE: '1' } },
);
