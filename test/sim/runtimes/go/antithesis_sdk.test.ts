import { describe, expect, it } from 'vitest';
import { findAssertions, sdkModule } from '../../../../sim/runtimes/go/antithesis_sdk.ts';
import { folderWith } from './support.ts';

function messagesIn(body: string, alias: string): string[] {
  const path = `${sdkModule}/assert`;
  const Dir = folderWith({ 'a.go': `package a\nimport ${alias} "${path}"\nfunc f() {\n${body}\n}` });
  return findAssertions([{ ImportPath: 'a', Dir, GoFiles: ['a.go'], Imports: [path] }]).map(
    ({ message }) => message,
  );
}

describe('the search for assertions in a source file', () => {
  it.each([
    ['', `assert.Always(f("x", ')') == "y", "a \\"b\\"", map[string]any{"c": 1, "d": 2})`, ['a "b"']],
    ['', 'assert.Reachable(\n`a // b`, // c\nnil,\n)', ['a // b']],
    ['', 'assert.SometimesLessThan[int](1, 2, "a", nil)', ['a']],
    ['sdk', 'sdk.Reachable("a", nil); assert.Reachable("b", nil)', ['a']],
    ['.', 'Reachable("a", nil); peer.Reachable("b", nil); peer().Reachable("c", nil)', ['a']],
    [
      '',
      '// assert.Reachable("a", nil)\n/* assert.Reachable("b", nil) */ g(`assert.Reachable("c", nil)`)',
      [],
    ],
    ['', 'assert.Reachable("a" + name, nil); assert.Reachable(name, nil); g(assert.Reachable, "b", nil)', []],
  ])('with the import name %j reads %j', (alias, body, messages) => {
    expect(messagesIn(body, alias)).toEqual(messages);
  });
});
