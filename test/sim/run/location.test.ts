import { expect, it } from 'vitest';
import { locate } from '../../../sim/run/world/location.ts';
import { createViolation, violationKey } from '../../../sim/trace/violation.ts';
import { msg } from '../../../sim/base/message.ts';

const timer = '    at listOnTimeout (node:internal/timers:581:17)';

/**
 * Returns the key that groups failures, for an error with these stack frames. Each frame is `function:line`,
 * such as `walk:3`. Like V8, it keeps only the top ten frames.
 */
function keyOf(...frames: string[]): string {
  const lines = frames.map((frame) => frame.replace(/^([\w ]+):(\d+)$/, '    at $1 (/project/a.js:$2:1)'));
  const stack = ['Error: x', ...[...lines, timer].slice(0, 10)].join('\n');
  return violationKey(createViolation({ id: 'p' }, msg('m', 'm'), 0, locate(stack)));
}

const times = (count: number, frame: string): string[] => Array.from({ length: count }, () => frame);

it('distinguishes the uses of nested helpers, also through a built-in or an await', () => {
  for (const helper of [
    ['fail:1', 'must:2'],
    ['must:2', '    at Array.forEach (<anonymous>)'],
  ])
    expect(keyOf(...helper, 'check:8')).not.toBe(keyOf(...helper, 'check:9'));
  expect(keyOf('expectOk:1', 'async main:8')).not.toBe(keyOf('expectOk:1', 'async main:9'));
});

it('ignores the depth of a recursion, except for whether it overflowed the stack trace', () => {
  const keyAt = (depth: number) => keyOf('walk:3', ...times(depth, 'walk:4'), 'load:7', 'main:9');
  expect(new Set([0, 1, 2, 6].map(keyAt)).size).toBe(1);
  expect(new Set([7, 8, 9, 50].map(keyAt)).size).toBe(1);
});

it('ignores indirect async callers, and the code that dispatched the call', () => {
  const key = keyOf('must:2', 'get:5');
  expect(keyOf('must:2', 'get:5', 'async list:8')).toBe(key);
  expect(keyOf('must:2', 'get:5', '    at Socket.emit (node:events:1:1)', 'send:8')).toBe(key);
  expect(keyOf('must:2', 'get:5', '    at next (/project/node_modules/r/i.js:1:1)', 'auth:8')).toBe(key);
});
