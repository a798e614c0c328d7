// `npm run pictures [-- NAME...]`: takes the pictures of the docs and the thumbnails of the lessons from the
// built viewer. A NAME is a picture of test/browser/doc_pictures.ts, the id of a lesson, or one of the groups
// `docs`, `thumbnails` and `tour` (the pictures of docs/tutorials/read-a-timeline.md). Default: all.
import { build } from './build_targets.mjs';
import { root, run } from './setup.mjs';

const names = process.argv.slice(2).join('|');
const hasTour = names === '' || process.argv.includes('tour');
// The tests are called "the generated picture GROUP: NAME". Those of the tour are named after its tutorial.
const pattern = names === '' ? '' : `picture (?:${names}): |: (?:${names})$|read-a-timeline`;

await build('quick-program', 'viewer');
run(
  process.execPath,
  [
    `${root}/node_modules/vitest/vitest.mjs`,
    'run',
    '--config=test/browser/vitest.config.ts',
    `--testNamePattern=${pattern}`,
    'test/browser/generated_pictures.test.ts',
    ...(hasTour ? ['test/browser/tour.test.ts'] : []),
  ],
  { env: { ...process.env, DETCD_UPDATE: '1' } },
);
