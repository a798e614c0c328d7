/** Builds programs with the installed Go. One test downloads bbolt from the Go module proxy. */
import { readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { buildGo } from '../../../sim/runtimes/go/build.ts';
import { go } from '../../../sim/runtimes/go/go.ts';
import { runGo } from '../../../sim/runtimes/go/toolchain.ts';
import { folderWith, hasGo, simulated } from './support.ts';

describe.runIf(hasGo)('a program that does not build', () => {
  it.each([
    ['package main\nfunc main() { missing() }', /main\.go:2:\d+: undefined: missing/],
    ['package main\nimport "syscall"\nfunc main() { syscall.EpollCreate(1) }', /GOOS=wasip1/],
    ['package main\nimport "C"\nfunc main() {}', /example\.com\/app uses cgo/],
    ['package store', /is the library `store`/],
  ])('is explained: %j', (source, message) => {
    const folder = folderWith({ 'go.mod': 'module example.com/app\ngo 1.26\n', 'main.go': source });
    expect(() => buildGo(folder)).toThrow(message);
  });
});

it.runIf(hasGo)('a module that is named like a standard package has its own lines', () => {
  const folder = folderWith({
    'go.mod': 'module database\ngo 1.26\n',
    'main.go': 'package main\nfunc main() { panic("here") }',
  });
  const [violation] = simulated({ machines: { app: go(folder) } }).violations;
  expect(violation?.location).toEqual({ file: 'database/main.go', line: 2, function: 'main.main' });
});

const workspace = {
  'go.work': 'go 1.26\nuse ./server\n',
  'server/go.mod': `module example.com/server
    go 1.26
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
  'names/go.mod': 'module example.com/names\ngo 1.26\n',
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
