import { expect, it } from 'vitest';
import { verbatim } from '../../../sim/base/message.ts';
import { selectFailure, selectorOf } from '../../../sim/trace/failure.ts';
import { createViolation, type Violation } from '../../../sim/trace/violation.ts';

const violation = (more: Partial<Violation>): Violation => ({
  ...createViolation({ id: 'app/served' }, verbatim('failed'), 0),
  ...more,
});

it('a failure is told from others by its property, kind of message and cause', () => {
  const all = [
    { id: 'app/up' },
    { messageId: 'app/late' },
    { cause: { operation: 'GET' } },
    { cause: { operation: 'PUT' } },
  ].map(violation);
  expect(all.map((each) => selectFailure(all, selectorOf(each)))).toEqual(all);
});

it('a failure is recognized at another time and line, and after redaction', () => {
  const saved = violation({
    location: { file: 'a.ts', line: 1 },
    cause: { operation: '/?token=[redacted]' },
  });
  const now = violation({
    atNs: 5,
    location: { file: 'a.ts', line: 2 },
    cause: { operation: '/?token=abc' },
  });
  expect(selectFailure([now], selectorOf(saved))).toBe(now);
});
