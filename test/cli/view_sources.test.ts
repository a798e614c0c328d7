import { expect, it } from 'vitest';
import { sourcesOf } from '../../cli/view/sources.ts';
import type { LoadedScenario } from '../../sim/load/loader.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { folderWith } from '../sim/runtimes/go/support.ts';

it("names the files of a Go program's module as its stacks do, and no others", { tags: 'slow' }, () => {
  const names = [
    'cmd/api/main.go',
    'store/store.go',
    'store/store_test.go',
    'vendor/a/a.go',
    '.env',
    'other/go.mod',
    'other/keys.go',
    'asked.js',
  ];
  const folder = folderWith({
    'go.mod': 'module example.com/shop\n',
    ...Object.fromEntries(names.map((name) => [name, 'text'])),
  });
  const replayed: Partial<RunInfo> = {
    fingerprint: {
      '<go> cmd/api': 'hash',
      '<go> example.com/other@v1.0.0': 'hash',
      '.env': 'hash',
      'asked.js': 'file',
    },
  };
  const files = sourcesOf({ origin: { code: { folder } } } as LoadedScenario, replayed as RunInfo);
  expect(files.filter(({ text }) => text === 'text').map(({ file }) => file)).toEqual([
    'example.com/shop/cmd/api/main.go',
    'example.com/shop/store/store.go',
  ]);
});
