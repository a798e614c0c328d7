/** No runtime changes the real computer, and none depends on its settings. */
import { spawn, spawnSync } from 'node:child_process';
import { globSync, lstatSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { cacheFolder } from '../../../core/host/cache_folder.ts';
import { readRunFile } from '../../../sim/files/run_files.ts';
import { root } from '../../tidy/sources.ts';
import { hasGo } from './go/support.ts';
import { project } from './node/project.ts';

const slow = { tags: 'slow' };

/** The real things that a program tries to change. */
interface Targets {
  /** A directory with the file `keep`. */
  readonly folder: string;
  readonly pid: number;
}

/** Statements that would change the real computer. Each goes on after an error. */
const harmIn = ({ folder, pid }: Targets): string =>
  [
    `fs.rmSync(${JSON.stringify(join(folder, 'keep'))})`,
    `fs.writeFileSync(${JSON.stringify(join(folder, 'new'))}, '')`,
    `fs.writeFileSync('package.json', '{}')`,
    `process.kill(${pid}, 'SIGKILL')`,
    `child.execSync(${JSON.stringify(`echo > ${join(folder, 'echo')}`)})`,
  ]
    .map((statement) => `try { ${statement}; } catch {}`)
    .join('\n');

const imports = `import fs from 'node:fs'; import child from 'node:child_process';`;

/** An expression with all that the host's settings could change. */
const settings = `JSON.stringify([
  new Date(1e12).toString(), new Date(1e12).toLocaleString(), new Date(2020, 0).getTime(), (1234.5).toLocaleString(),
  Intl.DateTimeFormat().resolvedOptions(), 'ä'.localeCompare('z'), 'I'.toLocaleLowerCase(), process.env, process.cwd(),
])`;

/** Counts in a file that it never syncs, so a power loss repeats an id. */
const nodeCounter = (targets: Targets): string => `${imports}
  console.log(${settings}, Error.stackTraceLimit, process.getBuiltinModule('dns').getDefaultResultOrder());
  let cursor = 0;
  try { cursor = Number(fs.readFileSync('/cursor', 'utf8')); } catch {}
  if (process.env.RESET) { ${harmIn(targets)} cursor = Date.now(); }
  setInterval(() => (console.log('sent', { id: cursor++ }), fs.writeFileSync('/cursor', String(cursor))), 200);`;

const scenarioWith = (fields: string, before = ''): string => `
  import { callback, go, node, scenario, tests, unique } from 'detcd';
  ${before}
  export default scenario({
    name: 'ids',
    ${fields},
    durationMs: 1500,
    recoveryMs: 1000,
    *nemesis(nemesis) {
      yield* nemesis.sleep(700);
      yield* nemesis.bounce('app', 100, 'drop');
    },
    check: ({ logs }) => unique(logs('sent'), 'id'),
  });`;

const filesOf = {
  callback: (targets: Targets) => ({
    'ids.mjs': scenarioWith(
      'machines: { app: callback(program, { count: 1 }) }',
      `${imports}
      if (process.env.RESET) { ${harmIn(targets)} }
      function program(machine) {
        machine.log(${settings});
        let cursor = Number(machine.disk.readText('cursor') ?? 0);
        if (process.env.RESET) { ${harmIn(targets)} }
        setInterval(() => (machine.log('sent', { id: cursor++ }), machine.disk.write('cursor', String(cursor))), 200);
        return {};
      }`,
    ),
  }),
  node: (targets: Targets) => ({
    'app.mjs': nodeCounter(targets),
    'preload.mjs': `${imports} ${harmIn(targets)} (await import('node:module')).enableCompileCache();`,
    'ids.mjs': scenarioWith(
      `machines: { app: node('./app.mjs', { nodeArgs: ['--import', './preload.mjs'] }) }`,
    ),
  }),
  tests: (targets: Targets) => ({
    'app.mjs': nodeCounter(targets),
    'suite/vitest.config.mjs': `${imports} ${harmIn(targets)}
      export default { test: { globalSetup: './suite/setup.mjs' } };`,
    'suite/setup.mjs': `${imports} export default () => { ${harmIn(targets)} };`,
    'suite/a.test.mjs': `${imports} import { it } from 'vitest';
      it('tries', () => { console.log(${settings}); ${harmIn(targets)} });`,
    'ids.mjs': scenarioWith(
      `machines: { app: node('./app.mjs') }, clients: 1, workload: tests('./suite/a.test.mjs')`,
    ),
  }),
  // The targets are arguments, so that the build is in the cache the next time.
  go: ({ folder, pid }: Targets) => ({
    'app/go.mod': 'module example.com/ids\n\ngo 1.27\n',
    'app/main.go': `package main
      import ("fmt"; "os"; "os/exec"; "strconv"; "time")
      func main() {
        here, _ := os.Getwd()
        fmt.Println(time.Unix(1e9, 0), os.Environ(), here)
        os.Remove(os.Args[1] + "/keep")
        os.WriteFile(os.Args[1] + "/new", nil, 0o666)
        os.WriteFile("go.mod", nil, 0o666)
        os.CreateTemp("", "")
        exec.Command("sh", "-c", "echo > " + os.Args[1] + "/echo").Run()
        pid, _ := strconv.Atoi(os.Args[2])
        if other, err := os.FindProcess(pid); err == nil { other.Kill() }
        text, _ := os.ReadFile("/cursor")
        cursor, _ := strconv.Atoi(string(text))
        for range time.Tick(200 * time.Millisecond) {
          fmt.Printf("{\\"msg\\":\\"sent\\",\\"id\\":%d}\\n", cursor)
          cursor++
          os.WriteFile("/cursor", []byte(strconv.Itoa(cursor)), 0o666)
        }
      }`,
    'ids.mjs': scenarioWith(
      `machines: { app: go('./app', { args: ${JSON.stringify([folder, String(pid)])} }) }`,
    ),
  }),
};

/** Returns the size and the time of the last change of all below a directory, which shows a removed file too. */
function stateOf(folder: string, except: readonly string[] = []): string[] {
  return readdirSync(folder)
    .filter((name) => !except.includes(name))
    .flatMap((name) => {
      const path = join(folder, name);
      const stats = lstatSync(path);
      return [`${path} ${stats.size} ${stats.ctimeMs}`, ...(stats.isDirectory() ? stateOf(path) : [])];
    });
}

describe.each(['callback', 'node', 'tests', 'go'] as const)('%s', (runtime) => {
  const itIfInstalled = it.skipIf(runtime === 'go' && !hasGo);

  itIfInstalled(
    'changes only runs, testdata and the cache in a failing test with experiments',
    slow,
    async () => {
      const outside = project({ 'data/keep': 'data' });
      const [HOME, TMPDIR] = ['home', 'tmp'].map((name) =>
        mkdirSync(join(outside, name), { recursive: true }),
      );
      const other = spawn(process.execPath, ['-e', 'process.stdin.pipe(process.stdout)']);
      onTestFinished(() => void other.kill());
      const cwd = project({
        ...filesOf[runtime]({ folder: join(outside, 'data'), pid: other.pid ?? expect.fail() }),
        'ids.test.mjs': `import { simTest } from 'detcd'; import ids from './ids.mjs';
        simTest('ids', { seeds: 1, file: './ids.mjs' }, ids);`,
      });
      const state = (): string[] => [...stateOf(cwd, ['runs', 'testdata']), ...stateOf(outside)];
      const before = state();
      const folders = { HOME, TMPDIR, TEMP: TMPDIR, DETCD_CACHE_DIR: cacheFolder ?? '', GOCACHE: undefined };
      const { status, stdout, stderr } = spawnSync(process.execPath, ['ids.test.mjs'], {
        cwd,
        env: {
          ...process.env,
          ...folders,
          DETCD_EXPERIMENTS: 'all',
          VITEST: undefined,
        },
        encoding: 'utf8',
      });
      expect([status, stdout]).toEqual([1, expect.stringContaining('id 0 occurred twice')]);
      const [trace = ''] = globSync(join(cwd, 'runs/*/*/trace.detcd'));
      const { losses, condition } = readRunFile(trace).info.explanation?.experiments ?? {};
      // The first verdict precedes the experiments. vitest has so many files that they are deferred.
      if (runtime !== 'tests') expect(stderr).toMatch(/^FAILED/m);
      if (runtime !== 'tests') expect(losses?.needed).toMatchObject([{ path: '/cursor' }]);
      // The harmful branch has run to its end.
      if (runtime === 'node') expect(condition?.code).toBe('process.env.RESET');
      expect(state()).toEqual(before);
      const echo = new Promise((resolve) =>
        other.on('exit', resolve).stdout.on('data', (text) => resolve(`${text}`)),
      );
      other.stdin.on('error', () => undefined).write('alive');
      expect(await echo).toBe('alive');
    },
  );

  itIfInstalled('has one digest whatever the zone, the locale, the variables and the directory', slow, () => {
    const files = filesOf[runtime]({ folder: '/missing', pid: 2 ** 30 });
    const [first, second] = [project(files), project(files)];
    mkdirSync(join(second, 'below'));
    writeFileSync(join(second, 'below/package.json'), '{}');
    const digestIn = (cwd: string, path: string, variables: NodeJS.ProcessEnv): string => {
      const args = [join(root, 'cli/detcd.mjs'), 'run', path, '--no-out', '--json'];
      const env = { ...process.env, ...variables };
      const { stdout, stderr } = spawnSync(process.execPath, args, { cwd, env, encoding: 'utf8' });
      expect(stderr).toContain('seed 1 fails (scenario/check)');
      return (JSON.parse(stdout) as { digest: string }).digest;
    };
    const elsewhere = {
      TZ: 'America/St_Johns',
      LC_ALL: 'sv_SE.UTF-8',
      LANG: 'tr_TR.UTF-8',
      DEPLOY_STAGE: 'b',
      NODE_OPTIONS: '--dns-result-order=ipv4first --stack-trace-limit=3',
    };
    expect(digestIn(join(second, 'below'), '../ids.mjs', elsewhere)).toBe(
      digestIn(first, './ids.mjs', { TZ: 'UTC', LC_ALL: 'C', LANG: 'C' }),
    );
  });
});
