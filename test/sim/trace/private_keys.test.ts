import { generateKeyPairSync } from 'node:crypto';
import { inspect } from 'node:util';
import { expect, it } from 'vitest';
import { Kind } from '../../../sim/trace/kinds.ts';
import { keyFilter } from '../../../sim/trace/redaction/private_keys.ts';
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
  ['word by word', keyOf('RSA PRIVATE KEY').join(' ').split(' ')],
  ['in part', keyOf().slice(0, 4)],
])('redacts a key that is logged %s, and keeps the other lines', ([, key]) => {
  const around = ['before', ...key, 'after'].flatMap((text) => [[1, text] as const, [2, 'other'] as const]);
  const { lines } = saved(around);
  expect(lines.join('\n')).not.toMatch(leak);
  expect(lines.filter((line) => /^(?:before|after|other)$/.test(line))).toHaveLength(key.length + 4);
});

/** Returns the runs of eight characters of `secret` that `output` has. */
const leaksOf = (secret: string, output: string) =>
  Array.from(secret.slice(7), (_, at) => secret.slice(at, at + 8)).filter((run) => output.includes(run));

it.for(['', 'EC ', 'OPENSSH '])(
  'redacts a %sPRIVATE KEY that is cut at any place',
  { tags: 'slow' },
  (kind) => {
    const pem = keyOf(`${kind}PRIVATE KEY`).join('\n');
    const secret = pem.replaceAll(/-----.*|\n/g, '');
    for (const width of [12, 20, 33, 80, 150])
      for (let shift = 0; shift < width; shift++) {
        const chunks = (' '.repeat(shift) + pem).match(new RegExp(`[^]{1,${width}}`, 'g')) ?? [];
        const texts = [...chunks.map((chunk) => `INFO ${JSON.stringify(chunk)}`), 'after'];
        const { lines } = saved(texts.map((text) => [1, text]));
        expect([leaksOf(secret, lines.join('\n')), lines.at(-1)], texts.join('\n')).toEqual([[], 'after']);
      }
  },
);

it('redacts a wrapped key in output that is printed at once', () => {
  const wrapped = `${'.'.repeat(65)} ${keyOf().join(' ')}`.match(/.{1,80}/g) ?? [];
  const shown = [...wrapped, 'after'].map(keyFilter('[redacted]'));
  expect(shown.join()).not.toMatch(leak);
  expect(shown.at(-1)).toBe('after');
});

it('redacts a key in base64, and the private member of a JSON web key', { tags: 'slow' }, () => {
  for (const label of ['PRIVATE KEY', 'RSA PRIVATE KEY', 'OPENSSH PRIVATE KEY', 'EC PRIVATE KEY'])
    expect(redactText(`tls ${btoa(keyOf(label).join('\n'))} loaded`)).toBe('tls [redacted] loaded');
  const key = generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey.export({ format: 'jwk' });
  for (const text of [JSON.stringify(key), `signing with ${inspect(key)}`])
    expect(redactText(text)).toBe(text.replace(key.d as string, '[redacted]'));
});

it('keeps the lines between banners and in a wrapped certificate', () => {
  const texts = ['-----BEGIN', 'CERTIFICATE-----', 'wRv8Yh1s', '-----END', 'CERTIFICATE-----'];
  texts.push('-----BEGIN TEST', 'case 3a', '-----END TEST', ...keyOf('PUBLIC KEY').slice(-3));
  expect(saved(texts.map((text) => [1, text])).lines).toEqual(texts);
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
