import * as fc from 'fast-check';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { decodeColumns, decodeRunFile, encodeRunFile, type TraceColumns } from '../../sim/trace/codec.ts';
import { arityOfKind } from '../../sim/trace/kinds.ts';
import { decompressedBytesMax } from '../../sim/trace/untrusted_input.ts';
import { TraceFormatError } from '../../sim/trace/run_info.ts';
import { buffersOf, columnsOf, columnsOfTrace, inflated, modelOf, modelOfColumns } from './page_model.ts';
import { headOf, TraceBuilder } from './trace_builder.ts';
import { syntheticRun } from './synthetic_trace.ts';

/** Normalizes the columns for comparison, because each reader may lay out the arguments differently. */
function inOrder(columns: TraceColumns): unknown {
  const { kinds, argumentStarts, argumentsFlat, ...others } = columns;
  const argumentsOfEvents = Array.from(kinds, (kind, event) => {
    const start = argumentStarts[event] as number;
    return [...argumentsFlat.subarray(start, start + (arityOfKind[kind] as number))];
  });
  return { ...others, kinds, argumentsOfEvents, length: argumentsFlat.length };
}

function read(bytes: Uint8Array, verify = true): unknown {
  return inOrder(decodeColumns(bytes, verify).columns);
}

describe('reading a trace by columns', () => {
  it('matches the row-wise decoder', { tags: 'slow' }, async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 1e6 }), fc.integer({ min: 1, max: 3000 }), (seed, events) => {
        const bytes = encodeRunFile(syntheticRun({ seed, events }));
        const slow = decodeRunFile(bytes);
        expect(decodeColumns(bytes).info).toEqual(slow.info);
        expect(read(bytes)).toEqual(inOrder(columnsOfTrace(slow.trace)));
      }),
      { numRuns: 5 },
    );
  });

  it('preserves non-ASCII strings and arguments beyond 32 bits', () => {
    const builder = new TraceBuilder();
    builder.at(1, 0, 'note', { text: 'Zo\u00eb \u2192 \ud83d\ude80' });
    builder.at(2, 1, 'write', { file: 'wal', offset: 2 ** 45, bytes: -3 });
    const info = { ...headOf(), digest: builder.trace.digestText };
    expect(read(encodeRunFile({ info, trace: builder.trace }))).toEqual(
      inOrder(columnsOfTrace(builder.trace)),
    );
    const { trace } = modelOf({ info, trace: builder.trace });
    expect([trace.text(0, 0), trace.arg(1, 1), trace.arg(1, 2), trace.textOf(99)]).toEqual([
      'Zo\u00eb \u2192 \ud83d\ude80',
      2 ** 45,
      -3,
      '',
    ]);
  });

  it('reads lanes whose numbers take two bytes', () => {
    const builder = new TraceBuilder();
    builder.at(1, 3, 'crash');
    builder.at(2, 300, 'crash');
    const info = { ...headOf(), digest: builder.trace.digestText };
    const decoded = decodeColumns(encodeRunFile({ info, trace: builder.trace }));
    expect(decoded.columns.lanes).toEqual(Uint16Array.of(3, 300));
  });

  it('verifies the digest unless verification is turned off', () => {
    const { info, trace } = syntheticRun({ events: 300 });
    const bytes = encodeRunFile({ info: { ...info, digest: '0123456789abcdef' }, trace });
    expect(() => decodeColumns(bytes)).toThrow('expected digest 0123456789abcdef');
    expect(read(bytes, false)).toEqual(inOrder(columnsOfTrace(trace)));
  });

  it('detects any corrupted byte or truncation', async () => {
    const bytes = encodeRunFile(syntheticRun({ events: 300 }));
    await fc.assert(
      fc.property(
        fc.nat(bytes.length - 1),
        fc.integer({ min: 1, max: 255 }),
        fc.boolean(),
        (at, flip, cut) => {
          const damaged = cut ? bytes.slice(0, at) : bytes.slice();
          if (!cut) damaged[at] = (damaged[at] ?? 0) ^ flip;
          expect(() => decodeColumns(damaged)).toThrow(TraceFormatError);
          expect(() => decodeRunFile(damaged)).toThrow(TraceFormatError);
        },
      ),
    );
  });
});

describe('the columns of a run', () => {
  it('survive postMessage, with every buffer transferred', { tags: 'long' }, () => {
    const { info, trace } = syntheticRun({ events: 5000 });
    const columns = columnsOf(info, columnsOfTrace(trace));
    const transfer = buffersOf(columns);
    const copy = columnsOf(info, columnsOfTrace(trace));
    const received = structuredClone(columns, { transfer });
    expect(received).toEqual(copy);
    expect(transfer.every((buffer) => buffer.byteLength === 0)).toBe(true);
    expect(modelOfColumns(received).operations.length).toBeGreaterThan(10);
  });
});

it('stops decompressing soon after the size limit, although browsers decompress each input chunk at once', async () => {
  const piece = new Uint8Array(1 << 20);
  let unpackedBytes = 0;
  class Bomb extends TransformStream<Uint8Array, Uint8Array> {
    constructor() {
      super({
        transform(packed, out) {
          for (let at = 0; at < packed.length; at += 1024, unpackedBytes += piece.length) out.enqueue(piece);
        },
      });
    }
  }
  vi.stubGlobal('DecompressionStream', Bomb);
  onTestFinished(() => void vi.unstubAllGlobals());
  const packed = new Uint8Array(1 << 23);
  await expect(inflated(packed, 'gzip')).rejects.toThrow('bytes after decompression, found more');
  expect(unpackedBytes).toBeLessThan(2 * decompressedBytesMax(packed.length));
});
