import { expect, it } from 'vitest';
import { nearName } from '../../../sim/base/near_name.ts';

const names = ['calm-days', 'crash-storm', 'clock-drift', 'clock-steps', 'quota'];

it.each([
  ['crash-strom', 'crash-storm'],
  ['clock-step', 'clock-steps'],
  ['storm', 'crash-storm'],
  ['cokc-drift', 'clock-drift'],
  ['qouta', 'quota'],
  ['nonsense', undefined],
  ['q', 'quota'],
  ['x', undefined],
  ['', undefined],
])('for %j it suggests %j', (given, meant) => {
  expect(nearName(given, names)).toBe(meant);
});
