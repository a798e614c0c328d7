import { readFileSync, readdirSync } from 'node:fs';
import { join, posix, sep } from 'node:path';
import { root } from '../tidy/sources.ts';

const modules = readdirSync(join(root, 'test'), { recursive: true, encoding: 'utf8' })
  .map((path) => `test/${path.replaceAll(sep, '/')}`)
  .filter((path) => path.endsWith('.ts'))
  .map((path) => {
    const specifiers = readFileSync(join(root, path), 'utf8').match(/(?<=from ')\.[^']+/g) ?? [];
    return { path, imports: specifiers.map((each) => posix.join(posix.dirname(path), each)) };
  });

/** The modules that import runs.ts, directly or through a helper. */
const scaled = new Set(['test/runs.ts']);
for (const each of scaled)
  for (const { path, imports } of modules) if (imports.includes(each)) scaled.add(path);

/** The files of `npm run test:long`: the long tests, and the quick tests that run more cases there. */
export const longTests = modules
  .map(({ path }) => path)
  // Oracle, engine and browser tests have their own suites.
  .filter(
    (path) => path.endsWith('.test.ts') && !/\.(?:oracle|engine)\.test\.ts$|^test\/browser\//.test(path),
  )
  .filter((path) => /^test\/long\/|\.long\./.test(path) || scaled.has(path));
