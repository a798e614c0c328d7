/** Builds programs with the installed Go. One test downloads bbolt from the Go module proxy. */
import { randomUUID } from 'node:crypto';
import fs, { readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { loader } from '../../../../cli/shared/run_selection.ts';
import { UsageError } from '../../../../sim/base/usage_error.ts';
import { processes } from '../../../../sim/run/scenario/deployment.ts';
import { buildGo } from '../../../../sim/runtimes/go/build.ts';
import { go } from '../../../../sim/runtimes/go/go.ts';
import { runGo } from '../../../../sim/runtimes/go/toolchain.ts';
import { runSimTest } from '../../../../sim/testing/running_test.ts';
import { detcdIn } from '../../../cli/run_here.ts';
import { project } from '../node/project.ts';
import { folderWith, hasGo, simulated } from './support.ts';
import { undecidedIn } from '../../run/support.ts';

const goMod = 'module example.com/app\ngo 1.27\n';

describe.runIf(hasGo)('a program that does not build', () => {
  it.each([
    ['package main\nfunc main() { missing() }', /main\.go:2:\d+: undefined: missing/],
    ['//go:build linux\npackage main\nfunc main() { missing() }', /main\.go:3:\d+: undefined: missing$/],
    ['package main\nimport "C"\nfunc main() {}', /example\.com\/app uses cgo/],
    ['package store', /is the library `store`.*`workload: tests\(/],
  ])('is explained: %j', (source, message) => {
    const folder = folderWith({ 'go.mod': goMod, 'main.go': source });
    expect(() => buildGo(folder)).toThrow(message);
  });
});

it.runIf(hasGo)('a module with older `go` and `toolchain` lines builds, in its language version', () => {
  // Before Go 1.22, the iterations of a loop share its variable.
  const folder = folderWith({
    'go.mod': 'module example.com/app\ngo 1.21\ntoolchain go1.21.3\n',
    'main.go': `package main
      import "fmt"
      func main() { var all []*int; for i := 0; i < 2; i++ { all = append(all, &i) }; fmt.Println("first", *all[0]) }`,
  });
  vi.stubEnv('GOTOOLCHAIN', 'auto');
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(simulated({ machines: { app: go(folder) } }).state.logs()).toMatchObject([{ text: 'first 2' }]);
});

describe.runIf(hasGo)('a build error', () => {
  const broken = () => folderWith({ 'go.mod': goMod, 'main.go': 'package main\nfunc main() { missing() }' });

  it('ends a swarm as a usage error', () => {
    const folder = project({
      'broken.mjs': `import { go } from 'detcd';\nexport default { machines: { app: go(${JSON.stringify(broken())}) } };`,
    });
    const { code, out, err } = detcdIn(folder, 'swarm', './broken.mjs', '--seeds', '2');
    expect([code, out, err]).toEqual([
      2,
      '',
      expect.stringMatching(/does not build:\n.*\n.*undefined: missing/),
    ]);
  });

  it('ends a test as a usage error', async () => {
    const scenario = { machines: { app: processes({ a: go(broken()), b: go(broken()) }) } };
    const test = runSimTest(loader, 'broken', { seeds: 2 }, scenario, join(broken(), 'app.test.ts'));
    await expect(test).rejects.toBeInstanceOf(UsageError);
  });
});

it.runIf(hasGo)("a program compiles although the host's `fs` is patched, as by graceful-fs", () => {
  const { closeSync } = fs;
  const patched = vi.spyOn(fs, 'closeSync').mockImplementation((file) => (Date.now(), closeSync(file)));
  onTestFinished(() => patched.mockRestore());
  // No cache has this source.
  const text = randomUUID();
  const folder = folderWith({
    'go.mod': goMod,
    'main.go': `package main\nfunc main() { println("${text}") }`,
  });
  expect(simulated({ machines: { app: go(folder) } }).state.logs()).toMatchObject([{ text }]);
});

describe.runIf(hasGo)('the files of a package', () => {
  function run(files: Readonly<Record<string, string>>) {
    const { state, info, violations } = simulated({
      machines: { app: go(folderWith({ 'go.mod': goMod, ...files })) },
    });
    const lines = state.logs().map(({ text }) => text);
    return { lines, warnings: info.warnings ?? [], violations, undecided: undecidedIn(info.verdict) };
  }
  const printing = (expression: string): string =>
    `package main\nimport ("fmt"; "example.com/app/lib")\nfunc main() { fmt.Println(${expression}) }`;
  const assembly = {
    'lib/sum_amd64.go': 'package lib\nfunc Sum() int\n',
    'lib/sum_amd64.s': 'TEXT ·Sum(SB),0,$0-8\n',
  };

  it('are those of linux/amd64, under their own names', () => {
    expect(
      run({
        'main.go': printing('lib.System, lib.Bits, lib.Unix, lib.Line()'),
        'lib/os_linux.go': `package lib
          import ("fmt"; "runtime")
          const System = runtime.GOOS
          func Line() string { _, file, line, _ := runtime.Caller(0); return fmt.Sprint(file, ":", line) }`,
        'lib/os_wasip1.go': 'package lib\nconst System = "stub"',
        'lib/size_amd64.go': 'package lib\nconst Bits = 64',
        'lib/unix.go': '//go:build unix && !wasm\n\npackage lib\nconst Unix = true',
        'lib/other.go': '//go:build !unix\n\npackage lib\nconst Unix = false',
      }),
    ).toMatchObject({
      lines: ['linux 64 true example.com/app/lib/os_linux.go:4'],
      warnings: [],
      violations: [],
    });
  });

  it.each([
    [
      'go/portable-files',
      { ...assembly, 'lib/sum.go': '//go:build !amd64\n\npackage lib\nfunc Sum() int { return 1 }' },
    ],
    [
      'go/wasi-files',
      {
        ...assembly,
        'lib/lib.go': 'package lib\nvar _ = Sum',
        'lib/sum_wasip1.go': 'package lib\nfunc Sum() int { return 1 }',
      },
    ],
    [
      'go/without-cgo',
      {
        'lib/c.go': 'package lib\nimport "C"\nfunc Sum() int { return 2 }',
        'lib/sum.go': '//go:build !cgo\n\npackage lib\nfunc Sum() int { return 1 }',
      },
    ],
  ])('are replaced with the warning %s', (messageId, files) => {
    expect(run({ 'main.go': printing('lib.Sum()'), ...files })).toMatchObject({
      lines: ['1'],
      warnings: [{ messageId, fields: { packages: 'example.com/app/lib' } }],
    });
  });

  it('compile without their assembly, which is named when it is called', () => {
    expect(run({ 'main.go': printing('lib.Sum()'), ...assembly })).toMatchObject({
      warnings: [{ messageId: 'go/without-assembly' }],
      undecided: [
        { id: 'process/fully-simulated', fields: { feature: 'the assembly of example.com/app/lib.Sum' } },
      ],
    });
  });
});

it.runIf(hasGo)('a module that is named like a standard package has its own lines', () => {
  const folder = folderWith({
    'go.mod': 'module database\ngo 1.27\n',
    'main.go': 'package main\nfunc main() { panic("here") }',
  });
  const [violation] = simulated({ machines: { app: go(folder) } }).violations;
  expect(violation?.location).toEqual({ file: 'database/main.go', line: 2, function: 'main.main' });
});

const workspace = {
  'go.work': 'go 1.27\nuse ./server\n',
  'server/go.mod': `module example.com/server
    go 1.27
    require (
      example.com/names v0.0.0
      go.etcd.io/bbolt v1.4.3
    )
    replace example.com/names => ../names`,
  'server/main.go': `package main
    import ("fmt"; "example.com/names"; bolt "go.etcd.io/bbolt")
    func main() {
      db, err := bolt.Open("/data/db", 0o600, nil)
      if err != nil { panic(err) }
      db.Update(func(tx *bolt.Tx) error {
        bucket, _ := tx.CreateBucket([]byte("b"))
        return bucket.Put([]byte(names.Key), make([]byte, 1<<20))
      })
      db.View(func(tx *bolt.Tx) error {
        return tx.Bucket([]byte("b")).ForEach(func(k, v []byte) error { fmt.Println(string(k), len(v)); return nil })
      })
    }`,
  'names/go.mod': 'module example.com/names\ngo 1.27\n',
  'names/names.go': 'package names\nconst Key = "first"\n',
};

function checkOut(files: Readonly<Record<string, string>>): string {
  const folder = folderWith(files);
  runGo(['mod', 'tidy'], join(folder, 'server'));
  return folder;
}

function contentsOf(folder: string): string[] {
  return readdirSync(folder, { recursive: true, encoding: 'utf8' }).map((name) =>
    statSync(join(folder, name)).isFile() ? name + readFileSync(join(folder, name), 'utf8') : name,
  );
}

it.runIf(hasGo)('a program is built again if its go.work changes', () => {
  const folder = folderWith({
    'go.work': 'go 1.27\nuse .\n',
    'go.mod': 'module example.com/app\ngo 1.27\n',
    'main.go': 'package main\nfunc main() { defer func() { println(recover() == nil) }(); panic(nil) }',
  });
  const logged = (): unknown => simulated({ machines: { app: go(folder) } }).state.logs()[0]?.text;
  expect(logged()).toBe('false');
  writeFileSync(join(folder, 'go.work'), 'go 1.27\ngodebug panicnil=1\nuse .\n');
  expect(logged()).toBe('true');
});

describe.runIf(hasGo)('a workspace with a replaced module and bbolt', () => {
  const linesOf = (folder: string): string[] =>
    simulated({ machines: { app: go(join(folder, 'server')) } })
      .state.logs()
      .map(({ text }) => text);

  it('is built without a change to its directory', () => {
    const folder = checkOut(workspace);
    const before = contentsOf(folder);
    expect(linesOf(folder)).toEqual(['first 1048576']);
    expect(contentsOf(folder)).toEqual(before);
  });

  it('is built without a change if go.work.sum lacks checksums', () => {
    const folder = checkOut({
      ...workspace,
      'go.work': `${workspace['go.work']}replace example.com/names v0.0.0 => ./names\n`,
      'names/names.go': 'package names\nconst Key = "sums"\n',
    });
    renameSync(join(folder, 'server/go.sum'), join(folder, 'go.work.sum'));
    const sums = readFileSync(join(folder, 'go.work.sum'), 'utf8');
    writeFileSync(join(folder, 'go.work.sum'), sums.replace(/^golang.org\/x\/sys .*\n/gm, ''));
    const before = contentsOf(folder);
    expect(linesOf(folder)).toEqual(['sums 1048576']);
    expect(contentsOf(folder)).toEqual(before);
  });

  it.each(['mod', 'work'])('is built from the directory of `go %s vendor`', (command) => {
    const folder = checkOut(workspace);
    if (command === 'mod') rmSync(join(folder, 'go.work'));
    runGo([command, 'vendor'], join(folder, 'server'));
    const before = contentsOf(folder);
    expect(linesOf(folder)).toEqual(['first 1048576']);
    expect(contentsOf(folder)).toEqual(before);
  });

  it('is built again after a change to the replaced module', () => {
    const folder = checkOut({ ...workspace, 'names/names.go': 'package names\nconst Key = "second"\n' });
    expect(linesOf(folder)).toEqual(['second 1048576']);
    writeFileSync(join(folder, 'names/names.go'), workspace['names/names.go']);
    expect(linesOf(folder)).toEqual(['first 1048576']);
  });

  it('gives the same module in any directory', () => {
    // A comment changes the cache's key, but not the module.
    const hashes = [1, 2].map((copy) => {
      const source = `${workspace['names/names.go']}// ${copy}`;
      return buildGo(join(checkOut({ ...workspace, 'names/names.go': source }), 'server')).hash;
    });
    expect(hashes[0]).toBe(hashes[1]);
  });
});
