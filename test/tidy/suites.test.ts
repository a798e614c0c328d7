/** `npm run test:full`: the suites that an edit affects, and the cache. */
import { execSync, spawnSync } from 'node:child_process';
import {
  appendFileSync,
  cpSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { changesBetween, inputsOf, testsOf, type Tree, workingTree } from '../../tools/suites/inputs.ts';
import { probes, runners, subjects, suites } from '../../tools/suites/suites.ts';
import { write } from '../e2e/package/installed.ts';
import { root } from './sources.ts';

const canRun = existsSync(join(root, '.git')) && process.platform !== 'win32';
const names = Object.keys(suites);

describe.runIf(canRun)('the suites of this repository', { tags: 'slow' }, () => {
  let tree: Tree;
  let inputs: Tree[];
  beforeAll(() => {
    tree = workingTree();
    inputs = Object.values(suites).map((suite) => inputsOf(suite, tree));
  });

  /** Returns the suites that are affected if `added` is appended to each matching file. */
  function affectedBy(pattern: RegExp, added = '\nAnother sentence.\n'): string[] {
    const edited = new Map([...tree].map(([path, text]) => [path, pattern.test(path) ? text + added : text]));
    return Object.entries(suites)
      .filter(([, suite], at) => changesBetween(inputs[at] as Tree, inputsOf(suite, edited)).length > 0)
      .map(([name]) => name);
  }

  it('run each test file once', () => {
    const run = Object.values(suites).flatMap((suite) => testsOf(suite, tree));
    const all = [...tree.keys()].filter((path) => /^(?:test|examples)\/.*\.test\.[jt]s$/.test(path));
    expect([new Set(run), run.length]).toEqual([new Set(all), all.length]);
  });

  it('have each program and data file of the tests as an input', () => {
    const narrow = inputs.filter(({ size }) => size < tree.size);
    const data = [...tree.keys()].filter((path) => /^test\/.*\/(?:testdata|programs)\//.test(path));
    expect(data.filter((path) => !narrow.some((each) => each.has(path)))).toEqual([]);
  });

  it('name only paths that exist', () => {
    const prefixes = [
      ...Object.values(subjects).flat(),
      ...Object.keys(probes),
      ...Object.values(suites).flatMap(({ tests = [], inputs: declared, pages = {} }) => [
        ...tests.filter((each) => typeof each === 'string'),
        ...declared.filter((input) => !(input in subjects)),
        ...Object.keys(pages),
      ]),
    ];
    const paths = [...tree.keys()];
    expect(prefixes.filter((prefix) => !paths.some((path) => path.startsWith(prefix)))).toEqual([]);
  });

  it('have runners whose files exist, as has every mention of one', () => {
    const files = Object.values(runners).flatMap(({ args }) =>
      args.map((arg) => arg.replace('--config=', '')),
    );
    expect(files.filter((path) => !tree.has(path))).toEqual([]);
    const named = [...tree.values()].flatMap((text) => text.match(/(?<=\bsuite -- )[a-z][\w-]*/g) ?? []);
    expect(new Set(named)).toEqual(new Set(Object.keys(runners)));
  });

  it('run no simulation after an edit to prose', () => {
    expect(affectedBy(/\.md$/)).toEqual(['lint', 'docs', 'site']);
  });

  it('follow a page again after an edit to its commands', () => {
    for (const added of ['\n```sh\nls\n```\n', 'Run `npx detcd list`.'])
      expect(affectedBy(/how-to.swarm\.md/, added)).toEqual(['lint', 'docs', 'site', 'guides']);
  });

  it('run no engine or Go suite after an edit to the viewer', () => {
    expect(affectedBy(/^viz\//).join(' ')).toBe(
      'lint docs site browser fleet package translations viewer start',
    );
  });

  it('all run after an edit to the world or to the lock file', () => {
    for (const pattern of [/^sim\/world\/random/, /^package-lock/])
      expect(affectedBy(pattern)).toEqual(names);
  });

  it('run an edited test in its own suite only', () => {
    expect(affectedBy(/raft.safety\.test/)).toEqual(['lint', 'docs', 'core']);
  });

  it('include those that the nightly workflow names', () => {
    const named = readFileSync(join(root, '.github/workflows/nightly.yml'), 'utf8').match(
      /(?<=matrix\.name == ')[^']+/g,
    );
    expect(names).toEqual(expect.arrayContaining(named ?? expect.unreachable()));
  });
});

describe.runIf(canRun)('npm run test:full', { tags: 'slow' }, () => {
  let cwd: string;
  const script = (name: string, body: string): void =>
    writeFileSync(join(cwd, 'runs', name), `#!/bin/sh\n${body}`, { mode: 0o755 });

  beforeEach(() => {
    cwd = mkdtempSync(join(tmpdir(), 'detcd-suites-'));
    for (const path of [
      'tools/suites',
      'tools/setup.ts',
      'cli/require_node.mjs',
      'cli/node_version.mjs',
      '.gitignore',
    ])
      cpSync(join(root, path), join(cwd, path), { recursive: true });
    write(cwd, {
      'runs/empty': '',
      'sim/runtimes/go/build.ts': '',
      'test/scenarios/lab/a.test.ts': "import { a } from '../../core/raft/helper.ts';",
      'test/core/raft/helper.ts': '',
      'test/core/raft/testdata/a.txt': '',
    });
    script('npm', 'eval "$NPM"');
    script('go', 'echo 1');
    execSync(
      'git init -q && git add . && git -c user.name=a -c user.email=a@b.c commit -qm a --no-gpg-sign',
      { cwd },
    );
    return () => rmSync(cwd, { recursive: true });
  });

  /** Runs the suites `lab` and `go` with a fake `npm`, which evaluates the variable NPM. */
  function testFull(args: readonly string[] = [], variables = {}) {
    const env = { PATH: `${cwd}/runs:${process.env['PATH']}`, DETCD_CACHE_DIR: `${cwd}/runs`, ...variables };
    const result = spawnSync(process.execPath, ['tools/suites/main.ts', 'lab', 'go', ...args], {
      cwd,
      env,
      encoding: 'utf8',
    });
    return { ...result, ran: new Set(result.stdout.match(/(?<=^=== )\w+(?=:)/gm)) };
  }
  const [none, lab, go, both] = [[], ['lab'], ['go'], ['lab', 'go']].map((each) => new Set(each));

  it('prints the cost first, and repeats only the suites whose files, tools or variables changed', () => {
    expect(testFull(['--plan']).ran).toEqual(none);
    expect(testFull()).toMatchObject({ ran: both, stdout: expect.stringMatching(/^[^=]*\d+ CPU min/) });
    expect(testFull()).toMatchObject({ status: 0, ran: none });
    appendFileSync(join(cwd, 'test/core/raft/testdata/a.txt'), 'edited');
    expect(testFull().ran).toEqual(lab);
    script('go', 'echo 2');
    expect(testFull().ran).toEqual(go);
    expect(testFull([], { DETCD_TEST_SEED: '2' }).ran).toEqual(both);
    write(cwd, { 'new/directory.ts': '' });
    expect(testFull().ran).toEqual(both);
  });

  it('expects a suite to cost as much as its last pass', () => {
    write(cwd, { 'runs/test-full/lab.json': '{ "passed": true, "cpuSeconds": 6000 }' });
    expect(JSON.parse(testFull(['--json']).stdout)).toMatchObject([
      { name: 'go' },
      { name: 'lab', cpuMinutes: 100 },
    ]);
  });

  it('continues after a failure, which also removes an earlier pass', () => {
    testFull();
    expect(testFull(['--no-cache'], { NPM: 'case "$*" in *lab/a.test*) exit 1;; esac' })).toMatchObject({
      status: 1,
      stdout: expect.stringMatching(/DETCD_TEST_SEED=1 npm run test:full lab\n1 passed, 1 failed\n$/),
    });
    expect(testFull().ran).toEqual(lab);
  });

  it('does not cache a suite whose input changed while it ran', () => {
    testFull([], { NPM: 'echo edited >>test/core/raft/helper.ts' });
    write(cwd, { 'test/core/raft/helper.ts': '' });
    expect(testFull().ran).toEqual(lab);
  });

  it('trusts the commit of --since, without caching that', () => {
    rmSync(join(cwd, 'sim/runtimes/go/build.ts'));
    expect(testFull(['--since', 'HEAD']).ran).toEqual(go);
    expect(testFull().ran).toEqual(lab);
  });

  it('refuses `--plan` if npm has taken it', () => {
    write(cwd, { 'package.json': '{ "scripts": { "full": "node tools/suites/main.ts lab" } }' });
    const { stderr } = spawnSync('npm', ['run', 'full', '--plan'], { cwd, encoding: 'utf8' });
    expect(stderr).toContain('npm run test:full -- --plan');
  });

  it.each([
    [['orcale'], {}, '"orcale"'],
    [['--since', 'mian'], {}, '--since mian'],
    [[], { DETCD_TEST_SEED: 'x' }, 'DETCD_TEST_SEED=x'],
  ])('rejects %j %j', (args, variables, problem) => {
    expect(testFull(args, variables)).toMatchObject({ status: 2, stderr: expect.stringContaining(problem) });
  });
});
