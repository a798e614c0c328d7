/** The cached setup, as several processes see it. test/sim/runtimes/node/cached_run.test.ts has each kind of input. */
import { execFileSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  statSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { enginesCacheDirectory } from '../../../../sim/runtimes/posix/engine.ts';
import { canUseEngine } from '../../../support/engines.ts';
import { project } from '../../runtimes/node/project.ts';
import { root } from '../../../tidy/sources.ts';

const files = {
  'node_modules/rows/index.js': 'module.exports = 1',
  'migrate.mjs': `import pg from ${JSON.stringify(join(root, 'node_modules/pg/lib/index.js'))};
    import rows from 'rows';
    const client = new pg.Client({ host: 'db', user: 'postgres' });
    await client.connect();
    await client.query('create table t as select random() as r from generate_series(1, ' + rows + ')');
    await client.end();`,
  'main.mjs': `import { node, postgres, run } from 'detcd';
    let rows;
    const { digest, violations, warnings } = run({
      machines: { db: postgres({ setup: node('./migrate.mjs') }) },
      nemesis: { faults: [] },
      durationMs: 1000,
      check: ({ services }) => void (rows = services.db.query('select r from t')),
    });
    console.log(JSON.stringify({ digest, violations, warnings, rows }));`,
};

it.runIf(canUseEngine('postgres'))(
  'a process reuses the setup of another, unless it is outdated or damaged',
  () => {
    const folder = project(files);
    const cache = join(folder, 'cache');
    mkdirSync(cache);
    if (existsSync(enginesCacheDirectory())) symlinkSync(enginesCacheDirectory(), join(cache, 'engines'));
    const env = { ...process.env, DETCD_CACHE_DIR: cache };
    const run = (): { readonly rows: unknown[] } =>
      JSON.parse(execFileSync(process.execPath, ['main.mjs'], { cwd: folder, env, encoding: 'utf8' }));
    // Only images are this large.
    const images = () =>
      readdirSync(cache)
        .map((name) => join(cache, name))
        .map((path) => ({ path, size: statSync(path).size, writtenMs: statSync(path).birthtimeMs }))
        .filter(({ size }) => size > 4 * 2 ** 20)
        .sort((a, b) => a.writtenMs - b.writtenMs);

    const first = run();
    const written = images();
    expect([first.rows.length, written.length]).toEqual([1, 3]);
    expect([run(), images()]).toEqual([first, written]);

    truncateSync(written[2]?.path as string, 1000);
    expect([run(), images().length]).toEqual([first, 3]);

    writeFileSync(join(folder, 'node_modules/rows/index.js'), 'module.exports = 2');
    expect(run().rows).toHaveLength(2);
  },
);
