import { runInNewContext } from 'node:vm';
import { expect, it } from 'vitest';
import { splitChunk } from '../../tools/cached_chunks.ts';

it("a chunk's script replaces `import.meta` in code, and keeps it in strings", () => {
  const chunk = [
    'import { name } from "./other.js";',
    'const texts = ["µ → 😀 import.meta.url", `import.meta.url ${import.meta.url}`, /import.meta.url/.source];',
    'const url = import.meta.url + name;',
    'export { texts as a, url };',
  ].join('\n');
  const { script } = splitChunk(chunk, '#chunk/x.cjs');
  expect(runInNewContext(`${script} module.exports('file:///x.js', '#y')`, { module: {} })).toEqual([
    ['µ → 😀 import.meta.url', 'import.meta.url file:///x.js', 'import.meta.url'],
    'file:///x.js#y',
  ]);
});
