/** The hooks that are compiled into upstream etcd, and the failpoints that use them. */
import { describe, expect, it } from 'vitest';
import { ArmedFailpoints } from '../../../../../sim/services/etcd/state/failpoints.ts';
import { sitesOf } from '../../../../../sim/services/etcd/upstream/failpoints.ts';
import { etcdHooks } from '../../../../../sim/services/etcd/upstream/hooks.ts';

function edit(file: string, ...lines: string[]) {
  const { files, hooks } = etcdHooks.edit('sample', new Map([[file, lines.join('\n')]]));
  return { lines: files.get(file)?.split('\n'), hooks, support: files.get('detcd_hooks.go') };
}

describe('the patch for etcd', () => {
  it('turns gofail comments into code on the same lines', () => {
    const { lines, hooks, support } = edit(
      'sample.go',
      '\t// gofail: again:',
      '\t// gofail: var first struct{}',
      '\t// gofail: var second string',
      '\t// undo()',
      '\t// return errors.New(second) // A reason.',
      '',
      '\t// This is not // gofail: var fourth string',
      '\t// gofail-go: var third struct{}',
      '\t// continue again',
    );
    expect(lines).toEqual([
      '\tagain:',
      '\tdetcdFailpoint("first")',
      '\tif detcdFailpoint("second") { var second string = "injected at failpoint second"; _ = second',
      '\t undo()',
      '\t return errors.New(second) }',
      '',
      '\t// This is not // gofail: var fourth string',
      '\tif detcdFailpoint("third") { var third struct{}; _ = third',
      '\t continue again }',
    ]);
    expect([sitesOf(hooks, 'sleep'), sitesOf(hooks, 'error')]).toEqual([
      ['first', 'second', 'third'],
      ['second', 'third'],
    ]);
    expect(support).toMatch(/^package sample\n/);
  });

  it('adds a failpoint to a release that lacks it, and only then', () => {
    expect(edit('raft.go', 'r.Advance()').lines).toEqual([
      'detcdFailpoint("raftBeforeAdvance"); r.Advance()',
    ]);
    expect(edit('raft.go', '// gofail: var raftBeforeAdvance struct{}', 'r.Advance()').lines).toEqual([
      'detcdFailpoint("raftBeforeAdvance")',
      'r.Advance()',
    ]);
  });

  it('lets the environment set a limit, and lists the flags without changing them', () => {
    expect(edit('watchable_store.go', 'var chanBufLen = 7')).toMatchObject({
      lines: ['var chanBufLen = int(detcdLimit("DETCD_watchChannelSlots", int64(7)))'],
      hooks: [{ kind: 'limit', name: 'watchChannelSlots' }],
    });
    expect(edit('config.go', 'fs.IntVar(&size, "some-size", 1, "usage")')).toEqual({
      hooks: [{ kind: 'flag', name: 'some-size' }],
    });
  });
});

describe('an armed failpoint', () => {
  it('sleeps at its passes, without hiding a crash at the same site', () => {
    const failpoints = new ArmedFailpoints();
    failpoints.arm({ site: 'a', skip: 1, sleepNs: 5, times: 3 });
    failpoints.arm({ site: 'a', skip: 2, mode: 'keep' });
    const effects = Array.from({ length: 6 }, () => failpoints.reach('a')).map(
      (each) => each?.sleepNs ?? each?.mode,
    );
    expect([effects, failpoints.fired, failpoints.isArmed]).toEqual([
      [undefined, 5, 'keep', 5, 5, undefined],
      ['a', 'a'],
      false,
    ]);
  });
});
