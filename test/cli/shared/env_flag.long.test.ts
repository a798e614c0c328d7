/** `--env` from the command line to the programs, and into the files and commands that repeat a run. */
import { spawnSync } from 'node:child_process';
import { cpSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { installIn } from '../../sim/search/swarm/my_scenario.ts';
import { directoryWith } from '../directory_with.ts';
import { bin, detcdIn } from '../run_here.ts';

const text = `it's $(touch pwned) "a"; b`;
const secret = 'x7Gq-19zTk-Pw44';

/** The check fails only if the program has got all variables, and `MODE` has replaced the scenario's. */
function project(): string {
  const folder = directoryWith({
    'package.json': { type: 'module' },
    'app.mjs': `const { MODE, API_TOKEN = '', SHARED, VERBOSE } = process.env;
      console.log('got', API_TOKEN);
      if (VERBOSE) console.log('a detail');
      if (MODE === ${JSON.stringify(text)} && API_TOKEN.length === ${secret.length} && SHARED) console.log('broken');`,
    'app.sim.mjs': `import { node } from 'detcd';
      export default {
        machines: { app: node('./app.mjs', { env: { MODE: 'own' }, restart: 'never' }) },
        env: { SHARED: 'yes', UNSET: undefined },
        nemesis: { faults: [] }, durationMs: 1000, recoveryMs: 0,
        check: ({ logs }) => !logs().some(({ text }) => text === 'broken') || logs('got')[0].text,
      };`,
  });
  installIn(folder);
  return folder;
}

const flags = ['--env', `MODE=${text}`, '--env', `API_TOKEN=${secret}`];

function contentsOf(folder: string): string {
  const files = readdirSync(folder, { recursive: true, withFileTypes: true }).filter((each) => each.isFile());
  const read = (path: string): Buffer =>
    path.endsWith('.detcd') ? gunzipSync(readFileSync(path)) : readFileSync(path);
  return files.map(({ parentPath, name }) => read(join(parentPath, name)).toString()).join('\n');
}

it.skipIf(process.platform === 'win32')("reaches a swarm's threads, and its command repeats the run", () => {
  const cwd = project();
  const { out } = detcdIn(cwd, 'swarm', './app.sim.mjs', '--seeds', '2', '--jobs', '2', '--json', ...flags);
  type Report = { failures: [{ runs: [{ digest: string; reproduce: string }] }] };
  const [{ runs }] = (JSON.parse(out) as Report).failures;
  expect(runs).toHaveLength(2);
  const command = `${runs[0].reproduce.replace('npx detcd', `"${process.execPath}" "${bin}"`)} --json`;
  const env = { ...process.env, API_TOKEN: secret };
  const repeated = spawnSync('sh', ['-c', command], { cwd, env, encoding: 'utf8' }).stdout;
  expect(JSON.parse(repeated)).toMatchObject({
    digest: runs[0].digest,
    options: { env: { API_TOKEN: null, MODE: text } },
  });
  expect(readdirSync(cwd)).not.toContain('pwned');
  const saved = contentsOf(join(cwd, 'runs'));
  expect(saved).toContain('got [redacted]');
  expect((out + repeated + saved).includes(secret)).toBe(false);
  expect(detcdIn(cwd, 'swarm', './app.sim.mjs', '--resume').err).toContain('has changed');
});

it('is a part of a saved run, which a replay can add to and an exported test keeps', () => {
  const cwd = project();
  const token = flags.slice(2);
  expect(detcdIn(cwd, 'run', './app.sim.mjs', '--out', 'saved', ...flags).code).toBe(1);
  expect(detcdIn(cwd, 'replay', 'saved').err).toContain(
    'had the variable API_TOKEN, whose value was not saved',
  );
  expect(detcdIn(cwd, 'replay', 'saved', ...token).out).toContain('identical');
  expect(detcdIn(cwd, 'show', 'saved', 'logs', '--env', 'VERBOSE=1', ...token).out).toContain('a detail');
  cpSync(join(cwd, 'saved'), join(cwd, 'copy'), { recursive: true });
  expect(detcdIn(cwd, 'replay', 'copy', '--scenario', './app.sim.mjs', ...token).err).toContain(
    '--env MODE=VALUE',
  );
  expect(detcdIn(cwd, 'export', 'saved', '--out', 'kept.test.mjs', ...token).out).toContain(
    'fails as expected',
  );
  expect(readFileSync(join(cwd, 'kept.test.mjs'), 'utf8')).toMatch(
    /API_TOKEN: process.env\['API_TOKEN'\].*MODE.*SHARED/s,
  );
});
