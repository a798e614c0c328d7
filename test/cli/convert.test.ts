import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { findScenario } from '../../scenarios/catalogue.ts';
import { runScenario } from '../../sim/run/run.ts';
import type { EtcdScenario } from '../../sim/services/etcd/service.ts';
import { encodeRunFile } from '../../sim/trace/codec.ts';
import { detcdHere } from './run_here.ts';

const file = runScenario({
  scenario: findScenario('leader-isolated') as EtcdScenario,
  seed: '1',
  members: 3,
  clients: 2,
  durationMs: 1000,
});

let folder = '';
const at = (name: string): string => join(folder, name);
beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'detcd-convert-'));
  writeFileSync(at('run.detcd'), encodeRunFile(file));
});
afterAll(() => rmSync(folder, { recursive: true }));

describe('detcd export', () => {
  it.each(['lines.jsonl', 'lines.jsonl.gz'])('round-trips a trace through %s', (lines) => {
    expect(detcdHere('export', at('run.detcd'), '--out', at(lines))).toMatchObject({ code: 0, err: '' });
    const { code, out } = detcdHere('export', at(lines), '--out', at('again.detcd'), '--json');
    expect(code).toBe(0);
    expect(JSON.parse(out)).toMatchObject({ events: file.trace.length, digest: file.info.digest });
    expect(Buffer.compare(gunzipSync(readFileSync(at('again.detcd'))), encodeRunFile(file))).toBe(0);
  });

  it('writes what Perfetto reads', () => {
    detcdHere('export', at('run.detcd'), '--out', at('perfetto.json'));
    const { otherData, traceEvents } = JSON.parse(readFileSync(at('perfetto.json'), 'utf8')) as {
      otherData: object;
      traceEvents: object[];
    };
    expect(otherData).toMatchObject({ scenario: 'leader-isolated', digest: file.info.digest });
    expect(traceEvents.length).toBeGreaterThan(500);
  });

  it('writes JSON lines that other commands can read', () => {
    detcdHere('export', at('run.detcd'), '--out', at('lines.jsonl'));
    expect(detcdHere('replay', at('run.detcd'), '--diff', at('lines.jsonl')).out).toContain('SAME');
  });

  it.each([
    [
      ['run.detcd', 'run.xml'],
      'unknown extension. Use one of .detcd, .jsonl.gz, .jsonl, .explanation.json, .json, .html, .md',
    ],
    [['run.detcd', 'run.md'], 'the trace has no explanation'],
    [['no.detcd', 'run.jsonl'], "can't read it"],
    [['run.detcd', 'run.detcd/run.jsonl'], "can't write it"],
  ])('rejects %j with a message', ([from = '', to = ''], message) => {
    const { code, err } = detcdHere('export', at(from), '--out', at(to));
    expect(code).toBe(2);
    expect(err).toContain(message);
    expect(err).not.toContain('    at ');
  });

  it('names the line of a damaged file', () => {
    detcdHere('export', at('run.detcd'), '--out', at('lines.jsonl'));
    const lines = readFileSync(at('lines.jsonl'), 'utf8').split('\n');
    writeFileSync(at('bad.jsonl'), lines.with(3, 'x').join('\n'));
    expect(detcdHere('export', at('bad.jsonl'), '--out', at('run2.detcd')).err).toContain(
      'bad.jsonl: line 4: expected a JSON object, found "x"',
    );
  });
});
