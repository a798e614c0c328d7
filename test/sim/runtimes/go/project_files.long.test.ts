/** A Go program sees the files of its module. */
import { readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { go } from '../../../../sim/runtimes/go/go.ts';
import { folderWith, hasGo, outputOf, simulated } from './support.ts';

const module = {
  'go.mod': 'module example.com/app\ngo 1.27\n',
  'config.yaml': 'hello',
  'unread.txt': '',
  'migrations/1.sql': '',
  'cmd/server/main.go': `package main
    import "os"
    func main() {
      config, _ := os.ReadFile("config.yaml")
      println(string(config))
      entries, _ := os.ReadDir("migrations")
      for _, entry := range entries { println(entry.Name()) }
      if err := os.WriteFile("config.yaml", nil, 0o666); err != nil { panic(err) }
    }`,
};

describe.runIf(hasGo)("the files of a program's module", () => {
  it('are in its working directory, and change only on its disk', () => {
    const folder = folderWith(module);
    expect(outputOf({ machines: { app: go(join(folder, 'cmd/server')) } })).toEqual(['hello', '1.sql']);
    expect(readFileSync(join(folder, 'config.yaml'), 'utf8')).toBe('hello');
  });

  it('are merged with `files`', () => {
    const files = { 'config.yaml': 'replaced', 'migrations/2.sql': '' };
    const app = go(join(folderWith(module), 'cmd/server'), { files });
    expect(outputOf({ machines: { app } })).toEqual(['replaced', '1.sql', '2.sql']);
  });

  it('are in the fingerprint if it reads them', () => {
    const { info } = simulated({ machines: { app: go(join(folderWith(module), 'cmd/server')) } });
    const names = Object.keys(info.fingerprint ?? {}).map((path) => basename(path));
    expect(names).toEqual(expect.arrayContaining(['config.yaml', 'migrations']));
    expect(names).not.toContain('unread.txt');
  });
});
