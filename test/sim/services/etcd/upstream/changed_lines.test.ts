/** The hooks at the changed lines of a checkout of etcd's main branch. */
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { checkoutHooks } from '../../../../../sim/services/etcd/upstream/changed_lines.ts';
import { namesOf } from '../../../../../sim/services/etcd/upstream/hooks.ts';
import { project } from '../../../runtimes/node/project.ts';

const sourceOf = (...body: string[]): string => ['package wal', 'func f() {', ...body, '}', ''].join('\n');
const loop = ['// gofail: again:', 'for {', '// gofail: var site struct{}'];

it('hooks the statements that differ from the commit at which the branch began', { tags: 'slow' }, () => {
  const root = project({
    'server/wal/a.go': sourceOf(...loop, '}'),
    'server/wal/b_linux.go': sourceOf('b()'),
  });
  const git = (...args: string[]): string =>
    String(
      execFileSync('git', ['-c', 'user.name=a', '-c', 'user.email=a@example.com', ...args], { cwd: root }),
    );
  git('init', '-q');
  git('add', 'server');
  git('commit', '-qm', 'base');
  git('update-ref', 'refs/remotes/origin/main', 'HEAD');
  const base = git('rev-parse', 'HEAD').slice(0, 12);
  const changed = sourceOf(...loop, 'a()', '}');
  writeFileSync(join(root, 'server/wal/a.go'), changed);
  git('commit', '-qam', 'patch');

  const sources = new Map([
    ['a.go', changed],
    // The build renames a file that only Linux compiles.
    ['b_linux_detcd.go', `//line b_linux.go:1:1\n${sourceOf('b()', 'c()')}`],
    ['new.go', 'package wal\nconst limit = 1\n'],
  ]);
  const module = 'go.etcd.io/etcd/server/v3';
  const { files, hooks } = checkoutHooks(root, '3.8.0-alpha.0').edit('wal', sources, {
    ImportPath: `${module}/wal`,
    Dir: join(root, 'server/wal'),
    Module: { Path: module },
  });
  expect((['base', 'line', 'declaration', 'failpoint'] as const).map((kind) => namesOf(hooks, kind))).toEqual(
    [[base], ['server/wal/a.go:6', 'server/wal/b_linux.go:4'], ['server/wal/new.go:2'], ['site']],
  );
  expect(files.get('a.go')).toBe(
    sourceOf('again:', 'for {', 'detcdFailpoint("site")', 'detcdFailpoint("server/wal/a.go:6"); a()', '}'),
  );
  expect(files.get('b_linux_detcd.go')).toMatch(/^\/\/line b_linux\.go:1:1\n[^]*:4"\); c\(\)/);
});
