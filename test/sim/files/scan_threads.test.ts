/** A history that is scanned in segments has the events, the verdict and the messages of one thread. */
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { availableParallelism, tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { ValueTable } from '../../../sim/checkers/history/values.ts';
import { chunksBetween, type ReadAt, scanSegment } from '../../../sim/files/history_blocks.ts';
import { checkParsedHistory, parseRecorded } from '../../../sim/files/history_file.ts';
import { parseBlocks } from '../../../sim/files/history_stream.ts';
import { type Segments, startScanThreads } from '../../../sim/files/scan_threads.ts';
import { runs } from '../../support/runs.ts';
import { oneByOne, type Step } from '../checkers/history/one_by_one.ts';
import { randomFile } from '../checkers/history/random_files.ts';
import { drawFrom } from '../checkers/linearizability/histories.ts';

afterEach(() => vi.restoreAllMocks());

type StartScans = (isJson: boolean) => Segments | null;

const readerOf =
  (bytes: Buffer): ReadAt =>
  (into, position) =>
    bytes.copy(into, 0, Math.min(position, bytes.length));

/** Returns a file's operations and its whole result, or the message of its error. */
function outcomeOf(bytes: Buffer, startScans: StartScans, blockBytes?: number): unknown {
  try {
    const parsed = parseBlocks(
      readerOf(bytes),
      (chunks, ahead) => parseRecorded(chunks, undefined, ahead),
      startScans,
      blockBytes,
    );
    return ['jepsen' in parsed && parsed.jepsen.operations, checkParsedHistory(parsed, { stepsMax: 10_000 })];
  } catch (error) {
    expect((error as Error).name).toMatch(/^History(?:Format|Check)Error$/);
    return (error as Error).message;
  }
}

/** Lines that look like events, but are within a string, a nested form or a discarded one. */
const decoy = '\n{:process 9, :type :invoke, :f :write, :value 1}\n';
const decoys = [`"${decoy}"`, `[${decoy}]`, `#_${decoy} nil`].map(
  (value) => `\n{:process :nemesis, :type :info, :value ${value}}\n`,
);

it('a file that is split at any bytes is read as by one thread', { tags: 'slow' }, () => {
  const adopt = vi.spyOn(ValueTable.prototype, 'adopt');
  const adopting = { valid: 0, invalid: 0 };
  for (let seed = 0; seed < runs(600, 20_000); seed++) {
    const draw = drawFrom(seed + 1_000_000);
    const text = randomFile(seed, seed % 3 === 0).replaceAll(
      /(?<=\})\n(?=\{:)/g,
      (end) => decoys[draw(20)] ?? end,
    );
    // No segment is used within the first 10,000 bytes, which reveal the format.
    const bytes = Buffer.from(text.replace('\n', `${' '.repeat(10_000)}\n`));
    const drawByte = (): number => bytes.length - draw(Buffer.byteLength(text));
    if (seed % 10 === 0) bytes[drawByte()] = 0xff;
    const blockBytes = 40 + draw(400);
    const starts = Array.from({ length: 1 + draw(4) }, drawByte).sort((a, b) => a - b);
    const startScans: StartScans = (isJson) => {
      const segments = starts.map((start, at) => {
        const chunks = chunksBetween(readerOf(bytes), start, starts[at + 1] ?? Infinity, blockBytes);
        return draw(8) === 0 ? undefined : structuredClone(scanSegment(chunks, isJson));
      });
      return {
        at: (position) => segments[starts.findLastIndex((start) => start <= position)],
        stop: () => {},
      };
    };
    adopt.mockClear();
    const outcome = outcomeOf(bytes, startScans, blockBytes);
    if (adopt.mock.calls.length > 0) adopting[typeof outcome === 'string' ? 'invalid' : 'valid']++;
    expect(outcome, `seed ${seed}: ${text}`).toEqual(outcomeOf(bytes, () => null, blockBytes));
  }
  expect(Math.min(adopting.valid, adopting.invalid)).toBeGreaterThan(30);
});

it.skipIf(availableParallelism() < 2)(
  'only a large file starts a thread, whose events are adopted',
  { tags: 'slow' },
  async () => {
    const folder = mkdtempSync(join(tmpdir(), 'detcd-scan-'));
    const path = join(folder, 'history.edn');
    const steps = Array.from({ length: 2000 }, (_, at): Step => ['write', `[${at % 50} "${at}"]`]);
    // The spaces carry the last events into the second segment.
    writeFileSync(
      path,
      oneByOne(...steps, ['read', '[1 nil]', '[1 "1"]']).replaceAll('\n', `${' '.repeat(600)}\n`),
    );
    const [file, bytes] = [openSync(path, 'r'), readFileSync(path)];
    expect(startScanThreads(file, bytes.length, false)).toBeNull();
    // The segments past the end of the file are empty.
    const segments = startScanThreads(file, 384 << 20, false) as Segments;
    onTestFinished(() => {
      segments.stop();
      closeSync(file);
      rmSync(folder, { recursive: true });
    });
    const adopt = vi.spyOn(ValueTable.prototype, 'adopt');
    const last = await vi.waitUntil(() => segments.at(bytes.length), { timeout: 30_000 });
    const outcome = outcomeOf(bytes, () => ({ at: () => last, stop: () => {} }));
    expect(adopt).toHaveBeenCalled();
    expect(outcome).toEqual(outcomeOf(bytes, () => null));
    expect(outcome).toMatchObject([{ length: 2001 }, { verdict: 'failed' }]);
  },
);
