import { expect, it } from 'vitest';
import { Kind } from '../../../sim/trace/kinds.ts';
import { Redactor, redactRun, redactText } from '../../../sim/trace/redaction/redact.ts';
import type { RunInfo } from '../../../sim/trace/run_info.ts';
import { Trace } from '../../../sim/trace/trace.ts';

const body = ['abc/'.padEnd(64, 'Qk3x9T'), 'b3Blbn'.padEnd(70, 'Lm20P+'), 'wRv8Yh1s', 'Zg=='];
const keyOf = (label = 'PRIVATE KEY') => [`-----BEGIN ${label}-----`, ...body, `-----END ${label}-----`];
const leak = /Qk3x|Lm20|wRv8|Zg==/;

function saved(lines: readonly (readonly [lane: number, text: string])[], detail?: string) {
  const trace = new Trace();
  for (const [lane, text] of lines) trace.add(Kind.log, lane, -1, 1, trace.string(text));
  const file = redactRun({ trace, info: { faultSchedule: [], detail } as unknown as RunInfo });
  return { info: file.info, lines: lines.map((_, event) => file.trace.text(event, 1)) };
}

it.for<[string, string[]]>([
  ['line by line', keyOf()],
  ['as OpenSSH', keyOf('OPENSSH PRIVATE KEY')],
  ['as PGP', keyOf('PGP PRIVATE KEY BLOCK')],
  ['with a prefix', keyOf().map((line, at) => `12:00:0${at} INFO ${line}\r`)],
  ['as JSON lines', keyOf().map((msg) => JSON.stringify({ level: 30, msg }))],
  ['as a JSON list', [JSON.stringify({ lines: keyOf() })]],
  ['in chunks', [keyOf().slice(0, 2).join('\n'), keyOf().slice(2).join('\n')]],
  ['in a URL', [encodeURIComponent(keyOf().join('\n'))]],
  ['twice at once', keyOf().flatMap((line) => [`a ${line}`, `b ${line}`])],
  ['in part', keyOf().slice(0, 3)],
])('redacts a key that is logged %s, and keeps the other lines', ([, key]) => {
  const around = ['before', ...key, 'after'].flatMap((text) => [[1, text] as const, [2, 'other'] as const]);
  const { lines } = saved(around);
  expect(lines.join('\n')).not.toMatch(leak);
  expect(lines.filter((line) => /^(?:before|after|other)$/.test(line))).toHaveLength(key.length + 4);
});

it('keeps the lines after a mention of a key', () => {
  const texts = [`expected ${keyOf()[0]}`, 'retrying in 5s', ...keyOf(), 'done'];
  const { lines } = saved(texts.map((text) => [1, text]));
  expect([lines[1], lines.at(-1)]).toEqual(['retrying in 5s', 'done']);
  expect(lines.join()).not.toMatch(leak);
});

it('redacts the lines of a key that a report quotes', () => {
  const { info } = saved(
    keyOf().map((text) => [1, text]),
    `last lines: ${body[1]} ${body[2]}`,
  );
  expect(info.detail).toBe('last lines: [redacted] [redacted]');
});

it('redacts a key in a source excerpt, and keeps a certificate', () => {
  expect(new Redactor().redact({ lines: keyOf() }).lines.join()).not.toMatch(leak);
  const certificate = keyOf('CERTIFICATE').join('\n');
  expect(redactText(certificate)).toBe(certificate);
});
