import { expect, it } from 'vitest';
import { Boundaries, type PassedBoundary, siteOf } from '../../../sim/world/boundaries.ts';

it('gives each boundary its site and its ordinal, also after many unique targets', () => {
  const clock = { nowNs: 0 };
  const boundaries = new Boundaries(clock);
  const passed: PassedBoundary[] = [];
  boundaries.listen((each) => passed.push(each));
  for (let i = 0; i < 5000; i++) boundaries.pass({ machine: 1, kind: 'write', target: `tmp-${i}`, text: '' });
  expect(passed.at(-1)).toMatchObject({ site: '1 write tmp-# ', ordinal: 4999 });

  clock.nowNs++;
  passed.length = 0;
  for (const [machine, kind, target, text] of [
    [1, 'write', 'tmp-1', ''],
    [2, 'write', 'tmp-1', ''],
    [1, 'sync', 'tmp-1', ''],
    [1, 'write', 'tmp-2', ''],
    [1, 'log', '', '12 elected n2'],
    [1, 'log', '', 'elected n3'],
    [1, 'log', '', 'deposed'],
  ] as const)
    boundaries.pass({ machine, kind, target, text });
  expect(passed.map(({ site }) => site)).toEqual(passed.map(siteOf));
  expect(passed.map(({ ordinal }) => ordinal)).toEqual([0, 0, 0, 1, 0, 1, 0]);
});
