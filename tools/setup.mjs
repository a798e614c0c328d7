// The setup that `npm start`, `npm test` and the other scripts share: installs missing dependencies and
// rebuilds stale output.
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { updateScenarioIndex } from './scenario_index.mjs';

export const root = dirname(dirname(fileURLToPath(import.meta.url)));
const nodeVersionMin = [20, 19];

export function requireNode() {
  const [major, minor] = process.versions.node.split('.').map(Number);
  if (major > nodeVersionMin[0] || (major === nodeVersionMin[0] && minor >= nodeVersionMin[1])) return;
  fail(`detcd needs Node.js ${nodeVersionMin.join('.')} or later; this is ${process.versions.node}.`);
}

export function fail(message) {
  process.stderr.write(`${message}\n`);
  process.exit(2);
}

/** Runs a command with inherited output. Exits with the command's code unless it is one of `okCodes`. */
export function run(command, args, { okCodes = [0], ...options } = {}) {
  const result = spawnSync(command, args, { cwd: root, stdio: 'inherit', ...options });
  if (result.error) fail(`could not run ${command}: ${result.error.message}`);
  if (!okCodes.includes(result.status)) process.exit(result.status ?? 1);
}

function npm(args, cwd) {
  // npm sets npm_execpath for the scripts it runs; without it, npm is looked up on the PATH.
  const script = process.env.npm_execpath;
  if (script?.endsWith('npm-cli.js')) run(process.execPath, [script, ...args], { cwd });
  else run('npm', args, { cwd, shell: process.platform === 'win32' });
}

export function install(folder = root) {
  const wanted = join(folder, 'package-lock.json');
  const installed = join(folder, 'node_modules', '.package-lock.json');
  if (existsSync(installed) && statSync(installed).mtimeMs >= statSync(wanted).mtimeMs) return;
  process.stderr.write('installing dependencies (npm ci) ...\n');
  npm(['ci', '--ignore-scripts', '--no-audit', '--no-fund', '--loglevel=error'], folder);
}

export const bin = (name) =>
  join(root, 'node_modules', '.bin', process.platform === 'win32' ? `${name}.cmd` : name);
export const shell = process.platform === 'win32';

/** The TypeScript projects to build for users. With their references, they cover everything but the tests. */
export const product = ['cli', 'viz/worker'];

/** Compiles the given projects, or all of them, to dist/. The build is incremental. */
export function compile(projects = []) {
  updateScenarioIndex();
  run(bin('tsc'), ['-b', ...projects], { shell });
}

/** Bundles the CLI to dist/program and the viewer to dist/viz, each only if its sources have changed. */
export function bundle() {
  const shared = ['core', 'sim', 'scenarios', 'package-lock.json'];
  bundleTo('program', 'tools/program.vite.config.mjs', ['cli', ...shared]);
  copyTypes();
  bundleTo('viz', 'viz/vite.config.ts', ['viz', ...shared]);
}

/** Copies the declarations that are reachable from the package's exports to dist/types. */
function copyTypes() {
  const { exports } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  const paths = new Set(
    Object.values(exports).flatMap(({ types }) => types?.replace('./dist/types/', '') ?? []),
  );
  for (const path of paths) {
    // Declaration maps cannot embed sources, so in the package they would point at missing files.
    const text = readFileSync(join(root, 'dist', path), 'utf8').replace(/^\/\/# sourceMappingURL=.*/m, '');
    for (const [, target] of text.matchAll(/(?:from |import\()['"](\.[^'"]+)\.ts['"]/g))
      paths.add(join(dirname(path), `${target}.d.ts`));
    const copy = join(root, 'dist/types', path);
    if (existsSync(copy) && readFileSync(copy, 'utf8') === text) continue;
    mkdirSync(dirname(copy), { recursive: true });
    writeFileSync(copy, text);
  }
}

export function build(config, more = []) {
  run(bin('vite'), ['build', '--config', config, '--logLevel', 'warn', ...more], { shell });
}

function bundleTo(folder, config, sources) {
  const stamp = join(root, 'dist', folder, '.built');
  const built = existsSync(stamp) ? Number(readFileSync(stamp, 'utf8')) : 0;
  const newest = Math.max(...[config, ...sources].map((name) => newestMs(join(root, name))));
  if (built >= newest) return;
  build(config);
  mkdirSync(dirname(stamp), { recursive: true });
  writeFileSync(stamp, String(newest));
}

function newestMs(path) {
  const info = statSync(path);
  if (!info.isDirectory()) return info.mtimeMs;
  return Math.max(info.mtimeMs, ...readdirSync(path).map((name) => newestMs(join(path, name))));
}
