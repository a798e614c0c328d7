import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterAll, describe, expect, it } from 'vitest';
import { checkRecording, checkStream } from '../../../sim/api/checkers.ts';
import { type ParsedHistory, parseRecorded } from '../../../sim/files/history_file.ts';
import { streamHistory } from '../../../sim/files/history_stream.ts';
import { visitEdn } from '../../../sim/checkers/history/edn.ts';
import { detcdHere } from '../../cli/run_here.ts';

const folder = mkdtempSync(join(tmpdir(), 'detcd-stream-'));
afterAll(() => rmSync(folder, { recursive: true }));

function fileWith(bytes: string | Uint8Array): string {
  const path = join(folder, 'history');
  writeFileSync(path, bytes);
  return path;
}

const call = (f: string, value: string, indent = 0): string =>
  ['invoke', 'ok']
    .map((type) => `${JSON.stringify({ value, process: 0, f, type }, null, indent)}\n`)
    .join('');

const operationsOf = (parsed: ParsedHistory): unknown =>
  'jepsen' in parsed ? parsed.jepsen.operations : parsed;

describe('a history in chunks', () => {
  it.each([
    ['plain', (text: string) => text],
    ['gzipped', (text: string) => gzipSync(text)],
  ])('is read like the whole text: %s', (_name, pack) => {
    const text = call('write', '语'.repeat(50_000)) + call('write', 'é'.repeat(40), 2).repeat(1000);
    const path = fileWith(pack(text));
    const chunks = streamHistory(path, (all) => Array.from(all, (each) => Buffer.from(each).toString()));
    expect(chunks.length).toBeGreaterThan(4);
    expect(chunks.join('')).toBe(text);
    expect(operationsOf(streamHistory(path, (all) => parseRecorded(all)))).toEqual(
      operationsOf(parseRecorded(text)),
    );
  });

  it.each([
    '; c\n\n[{:a\n"x\ny"} #_\n{:b\n1}\n#tag\n{:c [:r 1 [1\n2]]}\n{:c [:r 1 [1 2]]}\n]\n\n',
    '{:a 1}\n{:b\n[1\n',
    '{:a 1}\n{:b "x\n\n',
    '[{:a 1}\n]\n\n{:b 1}\n',
    '{:a\n}\n{:b 1}\n',
  ])('has the same values, lines and errors wherever EDN is split: %j', (text) => {
    const read = (chunks: string | string[]): unknown[] => {
      const found: unknown[] = [];
      try {
        visitEdn(chunks, (value, line) => found.push([value, line]));
      } catch (error) {
        found.push((error as Error).message);
      }
      return found;
    };
    expect(read(text.split(/(?<=\n)/))).toEqual(read(text));
  });
});

describe('a history that is not UTF-8', () => {
  const stale =
    call('write', 'x') + call('write', 'Müller') + call('write', 'Möller') + call('read', 'Müller');

  it.each([
    ['Latin-1', Buffer.from(stale, 'latin1'), 3],
    ['Latin-1 after many lines', Buffer.from(call('write', 'x').repeat(2000) + stale, 'latin1'), 4003],
    ['UTF-16', Buffer.from(`\uFEFF${stale}`, 'utf16le'), 1],
    ['UTF-16 without a mark', Buffer.from(call('write', 'x'), 'utf16le'), 1],
  ])('is rejected with its name and line: %s', async (_name, bytes, line) => {
    const path = fileWith(bytes);
    const { code, err } = detcdHere('check', path);
    expect(code).toBe(2);
    expect(err).toContain(`${path}: line ${line}: `);
    expect(err).toContain('not UTF-8');
    await expect(checkStream([bytes])).rejects.toMatchObject({ line });
  });

  it('fails once it is converted', () => {
    expect(detcdHere('check', fileWith(stale)).code).toBe(1);
  });
});

it("detcd's JSON lines may have their keys in any order", () => {
  const lines = [
    '{"format":"detcd","type":"history","version":1}',
    '{"call":[1,0],"id":1,"process":1,"request":{"key":"a","kind":"range"},"response":{"kind":"range","kvs":[],"revision":1},"return":[2,1],"status":"ok","type":"operation"}',
  ];
  for (const from of [0, 1]) expect(checkRecording(lines.slice(from).join('\n')).verdict).toBe('passed');
  const nested = call('write', 'x').replaceAll('"x"', '{"type":"watch"}');
  expect(checkRecording(nested).form).toBe("Jepsen's JSON");
});
