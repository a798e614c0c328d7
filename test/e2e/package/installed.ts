/**
 * Installs the tarball into two empty projects, one alone and one with the fleet and the packages that the docs use, and
 * runs shell commands in them.
 */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, realpathSync, writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { version } from '../../../core/version.ts';
import { root } from '../../tidy/sources.ts';

/** The temporary directory that holds all projects. */
export const home = (): string => process.env['DETCD_INSTALLED'] ?? '';
export const tarball = (): string => join(home(), `detcd-${version}.tgz`);
export const fleetTarball = (): string => join(home(), `detcd-fleet-${version}.tgz`);
export const alone = (): string => join(home(), 'alone');
export const equipped = (): string => join(home(), 'equipped');

const extraPackages = 'etcd3 vitest @vitest/coverage-v8 c8@10 jest@30 typescript@5.9 @types/node@26 zod@4.1';

/** A TypeScript scenario that passes only if its TypeScript program ran. */
export const typeScriptProject = {
  'program.ts': `import { format } from 'node:util';
    enum Status { Ready = 'ready' }
    console.log(format('%s', Status.Ready));`,
  'scenario.ts': `import { node, scenario, unique } from 'detcd';
    export default scenario({ machines: { a: node('./program.ts') }, *nemesis() {},
      check: ({ logs }) => logs('ready').length > 0 && unique([1]) });`,
};

export function setup(): () => Promise<void> {
  process.env['DETCD_INSTALLED'] = realpathSync(mkdtempSync(join(tmpdir(), 'detcd-package-')));
  const npm = (cwd: string, words: string): unknown =>
    execFileSync('npm', [...words.split(' '), '--loglevel=error'], { cwd, env: userEnvironment() });
  npm(root, `pack --workspaces --include-workspace-root --pack-destination ${home()}`);
  for (const [folder, more] of [
    [alone(), ''],
    [equipped(), ` ${fleetTarball()} ${extraPackages}`],
  ] as const) {
    write(folder, { 'package.json': '{ "type": "module" }' });
    npm(folder, `install --no-audit --no-fund --ignore-scripts ${tarball()}${more}`);
  }
  // A synchronous removal would keep vitest from ending its workers in time.
  return () => rm(home(), { recursive: true, force: true, maxRetries: 3 });
}

export function write(folder: string, files: Readonly<Record<string, string>>): void {
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text);
  }
}

/**
 * The environment of a user's shell: without the variables that npm and vitest set, except the registry
 * settings.
 */
function userEnvironment(): NodeJS.ProcessEnv {
  const theirs = /^(?:VITEST|NODE_ENV$|INIT_CWD$|npm_(?!config_(?:registry|cache|userconfig)))/;
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !theirs.test(name)));
  const PATH = (env['PATH'] ?? '').split(':').filter((folder) => !folder.includes('node_modules/.bin'));
  return { ...env, PATH: PATH.join(':'), NO_COLOR: '1' };
}

/** A shell command, in its own process group so that `stop` also ends its children. */
export class Job {
  /** stdout and stderr, interleaved. */
  output = '';
  readonly ended: Promise<number | null>;
  private readonly pid: number;
  private isOver = false;

  constructor(line: string, cwd: string) {
    const child = spawn('bash', ['-c', line], {
      cwd,
      env: userEnvironment(),
      detached: true,
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    for (const stream of [child.stdout, child.stderr])
      stream.setEncoding('utf8').on('data', (text: string) => (this.output += text));
    this.pid = child.pid as number;
    this.ended = once(child, 'close').then(([code]) => ((this.isOver = true), code as number | null));
  }

  async prints(pattern: RegExp): Promise<void> {
    while (!pattern.test(this.output)) {
      if (this.isOver) throw new Error(`it ended without ${String(pattern)}:\n${this.output}`);
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
  }

  async stop(): Promise<void> {
    if (!this.isOver) process.kill(-this.pid, 'SIGTERM');
    await this.ended;
  }
}

export async function sh(
  line: string,
  cwd: string,
): Promise<{ readonly code: number | null; readonly output: string }> {
  const job = new Job(line, cwd);
  return { code: await job.ended, output: job.output };
}
