// The configuration of the repository's `npm run suite -- examples`. It runs the examples as a user does. Then it
// runs shrinking.ts in place of each test file that `finds` a bug, so that a file's name selects both.
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import config from './vitest.config.js';

const failing = readdirSync(import.meta.dirname)
  .map((name) => join(import.meta.dirname, name, `${name}.test.ts`))
  .filter((path) => existsSync(path) && readFileSync(path, 'utf8').includes('finds:'));

export default {
  test: {
    projects: [
      { plugins: config.plugins, test: { ...config.test, name: 'example', sequence: { groupOrder: 1 } } },
      {
        plugins: [
          ...config.plugins,
          { name: 'shrinking', load: (id) => (id.endsWith('.test.ts') ? "import '../shrinking.ts';" : null) },
        ],
        test: { ...config.test, name: 'shrinking', include: failing, sequence: { groupOrder: 2 } },
      },
    ],
  },
};
