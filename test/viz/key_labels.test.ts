import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { keyLabels } from '../../viz/drawing/key_labels.ts';

it.each([
  [
    ['x', '/config/flag'],
    ['x', '/config/flag'],
  ],
  [
    ['/registry/pods/default/web-1', '/registry/pods/default/web-2'],
    ['…/web-1', '…/web-2'],
  ],
  [['/registry/pods/default/web-1'], ['…/web-1']],
  [
    ['/registry/pods/default/web', '/registry/jobs/default/web'],
    ['…/pods/defa…', '…/jobs/defa…'],
  ],
])('labels %j', (keys, labels) => {
  expect(keyLabels(keys)).toEqual(labels);
});

it('gives different keys different labels', async () => {
  const key = fc.string({ unit: fc.constantFrom('/registry', '/a', 'a', 'b', '😀'), maxLength: 8 });
  await fc.assert(
    fc.property(fc.uniqueArray(key, { maxLength: 4 }), (keys) => {
      expect(new Set(keyLabels(keys)).size).toBe(keys.length);
    }),
  );
});
