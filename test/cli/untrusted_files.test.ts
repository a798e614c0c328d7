import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { writeImage } from '../../cli/etcd/export.ts';
import { findScenario } from '../../scenarios/catalogue.ts';
import { runScenario } from '../../sim/run/run.ts';
import type { EtcdScenario } from '../../sim/services/etcd/service.ts';
import { encodeRunFile } from '../../sim/trace/codec.ts';
import { jsonLines } from '../../sim/trace/json_lines.ts';
import type { DiskImage } from '../../sim/world/disk/image.ts';
import { runs } from '../support/runs.ts';
import { memberDirectory } from './member_directory.ts';
import { detcdHere, detcdIn, type CliResult } from './run_here.ts';

const run = runScenario({
  scenario: findScenario('leader-isolated') as EtcdScenario,
  seed: '1',
  members: 3,
  clients: 1,
  durationMs: 200,
});

let folder = '';
const at = (name: string): string => join(folder, name);
beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'detcd-untrusted-'));
  writeFileSync(at('whole.detcd'), encodeRunFile(run));
  // Let unexpected errors propagate, so that they fail the test.
  process.env['DETCD_STACK'] = '1';
});
afterAll(() => {
  delete process.env['DETCD_STACK'];
  rmSync(folder, { recursive: true });
});

/** Truncation, flipped bits, a wrong length field, or a duplicated part. */
const damages = fc.record({
  how: fc.constantFrom('cut', 'flip', 'lie', 'splice'),
  where: fc.double({ min: 0, max: 1, maxExcluded: true, noNaN: true }),
  from: fc.double({ min: 0, max: 1, maxExcluded: true, noNaN: true }),
  byte: fc.integer({ min: 1, max: 255 }),
});
type Damage = typeof damages extends fc.Arbitrary<infer Value> ? Value : never;

function damaged(whole: Uint8Array, { how, where, from, byte }: Damage): Uint8Array {
  const place = Math.floor(where * whole.length);
  if (how === 'cut') return whole.slice(0, place);
  const bytes = Uint8Array.from(whole);
  if (how === 'flip') bytes[place] = (bytes[place] as number) ^ byte;
  else if (how === 'lie') bytes.fill(byte > 128 ? 0xff : 0x7f, place, Math.min(whole.length, place + 4));
  else bytes.copyWithin(place, Math.floor(from * whole.length), Math.floor(from * whole.length) + byte * 8);
  return bytes;
}

/**
 * Asserts that a command finishes quickly, prints no control characters, and reports an error in one line.
 */
function expectSafeOutput(work: () => CliResult): CliResult {
  const cpuBefore = process.cpuUsage();
  const ran = work();
  expect(process.cpuUsage(cpuBefore).user / 1000).toBeLessThan(2000);
  // oxlint-disable-next-line no-control-regex
  expect(ran.out + ran.err).not.toMatch(/[\0-\x08\x0b-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]/);
  if (ran.code === 2) expect(ran.err).toMatch(/^[^\n]+\n$/);
  return ran;
}

describe('an untrusted file', () => {
  it('that is a damaged trace is read, or rejected in one line', { tags: 'slow' }, async () => {
    const forms = {
      columns: encodeRunFile(run),
      lines: new TextEncoder().encode([...jsonLines(run)].join('')),
      packed: gzipSync(encodeRunFile(run)),
    };
    await fc.assert(
      fc.property(fc.constantFrom('columns', 'lines', 'packed'), damages, (form, damage) => {
        writeFileSync(at('x.detcd'), damaged(forms[form], damage));
        expectSafeOutput(() => detcdHere('export', at('x.detcd'), '--out', at('y.detcd')));
        expectSafeOutput(() => detcdHere('show', at('x.detcd')));
      }),
      { numRuns: runs(15, 1000) },
    );
  });

  const odd: readonly unknown[] = [
    null,
    -1,
    0.5,
    1e300,
    2 ** 40,
    '',
    '\u001b]0;x\u0007',
    'a\nb',
    '\u202ex',
    '__proto__',
    true,
    [],
    [1],
    {},
    undefined,
    JSON.parse(`${'['.repeat(150)}${']'.repeat(150)}`),
  ];

  it(
    'with an invalid header and valid checksums is compared, or rejected in one line',
    { tags: 'slow' },
    async () => {
      const places: string[][] = [];
      const visit = (value: unknown, path: string[]): void => {
        if (path.length > 0) places.push(path);
        if (typeof value === 'object' && value !== null)
          for (const [name, each] of Object.entries(value).slice(0, 12)) visit(each, [...path, name]);
      };
      visit(run.info, []);
      await fc.assert(
        fc.property(fc.constantFrom(...places), fc.constantFrom(...odd), (path, value) => {
          const info = structuredClone(run.info) as unknown as Record<string, unknown>;
          let holder = info;
          for (const name of path.slice(0, -1)) holder = holder[name] as Record<string, unknown>;
          holder[path.at(-1) as string] = value;
          // The encoder reads a valid header, and writes the invalid one.
          const file = { info: { ...run.info, toJSON: () => info }, trace: run.trace };
          writeFileSync(at('x.detcd'), encodeRunFile(file));
          expectSafeOutput(() => detcdHere('replay', at('whole.detcd'), '--diff', at('x.detcd')));
        }),
        { numRuns: runs(25, 1000) },
      );
    },
  );

  it('cannot name an output directory through its seed', { tags: 'slow' }, () => {
    const cwd = at('project');
    mkdirSync(cwd);
    const scenario = findScenario('leader-isolated') as EtcdScenario;
    const crafted = runScenario({ scenario, seed: '1/../../x', members: 3, clients: 1, durationMs: 200 });
    writeFileSync(at('x.detcd'), encodeRunFile(crafted));
    expect(detcdIn(cwd, 'replay', at('x.detcd'), '--at', '100ms').code).toBe(0);
    expect(readdirSync(cwd)).toEqual(['runs']);
  });

  it('cannot forge a verdict line', () => {
    const call = (type: string): string =>
      `{:process 0, :type :${type}, :f :get, :key "a\\nPASSED", :value "x"}\n`;
    writeFileSync(at('lines'), call('invoke').replace('"x"', 'nil') + call('ok'));
    const { code, out } = expectSafeOutput(() => detcdHere('check', at('lines'), '--explain'));
    expect([code, out]).toEqual([1, expect.not.stringMatching(/^\s*PASSED/m)]);
  });

  it('that is a gzip bomb is rejected without being decompressed fully', { tags: 'slow' }, () => {
    writeFileSync(at('bomb.gz'), gzipSync(Buffer.alloc(2 ** 25), { level: 1 }));
    for (const args of [['check'], ['show'], ['export', '--out', at('y.detcd')], ['replay']]) {
      const [command = '', ...more] = args;
      const { code, err } = expectSafeOutput(() => detcdHere(command, at('bomb.gz'), ...more));
      expect([code, err]).toEqual([2, expect.stringMatching(/bomb.gz: damaged: expected at most \d+ bytes/)]);
    }
  });

  it('that is nested deeply enough to overflow the stack is rejected', () => {
    for (const [open, close] of ['[]', '{}', '#a '].map((pair) => [pair.slice(0, -1), pair.slice(-1)])) {
      const deep = (open as string).repeat(100_000) + (close as string).repeat(100_000);
      for (const text of [
        `{:process 0, :type :invoke, :f :write, :value ${deep}}`,
        `{"type":"history","x":${deep}}`,
      ]) {
        writeFileSync(at('deep'), text);
        expect(expectSafeOutput(() => detcdHere('check', at('deep'))).code).toBe(2);
      }
    }
  });

  it('in a damaged data directory is reported without a crash', { tags: 'slow' }, async () => {
    const image: DiskImage = memberDirectory();
    await fc.assert(
      fc.property(fc.nat(image.files.length - 1), damages, (which, damage) => {
        const files = image.files.map((file, i) =>
          i === which ? { ...file, bytes: damaged(file.bytes, damage) } : file,
        );
        const directory = at('member');
        if (existsSync(directory)) rmSync(directory, { recursive: true });
        writeImage(directory, { ...image, files });
        expectSafeOutput(() => detcdHere('etcd', 'dump-logs', directory));
        expectSafeOutput(() => detcdHere('etcd', 'dump-db', directory));
        expectSafeOutput(() => detcdHere('etcd', 'dump-db', directory, 'key'));
        expectSafeOutput(() => detcdHere('etcd', 'import', directory, '--check'));
      }),
      { numRuns: runs(8, 400) },
    );
  });
});
