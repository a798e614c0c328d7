import { describe, expect, it } from 'vitest';
import { importsOf, sources } from './sources.ts';

/** The viewer's layers, lowest first. The worker is not a layer: it runs scenarios in another thread. */
const layers = ['model', 'drawing', 'panels', 'element', 'results', 'debugger', 'live', 'lessons', 'page'];
const layerOf = (path: string): number => layers.indexOf(/^viz\/(\w+)\//.exec(path)?.[1] ?? '');

describe('the viewer', () => {
  it('has layers that import only from themselves and from lower layers', () => {
    const wrong = sources().flatMap((source) =>
      importsOf(source)
        .filter((target) => layerOf(source.path) >= 0 && layerOf(target) > layerOf(source.path))
        .map((target) => `${source.path} imports ${target}`),
    );
    expect(wrong).toEqual([]);
  });
});
