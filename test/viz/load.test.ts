import * as fc from 'fast-check';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { decodeColumns, decodeRunFile, encodeRunFile, type TraceColumns } from '../../sim/trace/codec.ts';
import { arityOfKind } from '../../sim/trace/kinds.ts';
import { unpackedBytesMax } from '../../sim/trace/outside.ts';
import { TraceFormatError } from '../../sim/trace/run_info.ts';
import { buffersOf, columnsOf, columnsOfTrace, inflated, modelOf, modelOfColumns } from './page_model.ts';
import { headOf, TraceStory } from './story.ts';
import { syntheticRun } from './synthetic_trace.ts';

/** With the arguments in the order of the events: where they lie is the reader's choice. */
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
  it('finds what a trace is made of', () => {
    fc.assert(
      fc.property(fc.integer({ min: 1, max: 1e6 }), fc.integer({ min: 1, max: 3000 }), (seed, events) => {
        const bytes = encodeRunFile(syntheticRun({ seed, events }));
        const slow = decodeRunFile(bytes);
        expect(decodeColumns(bytes).info).toEqual(slow.info);
        expect(read(bytes)).toEqual(inOrder(columnsOfTrace(slow.trace)));
      }),
      { numRuns: 5 },
    );
  });

  it('keeps texts beyond ASCII and arguments beyond 32 bits', () => {
    const story = new TraceStory();
    story.at(1, 0, 'note', { text: 'Zo\u00eb \u2192 \ud83d\ude80' });
    story.at(2, 1, 'write', { file: 'wal', offset: 2 ** 45, bytes: -3 });
    const info = { ...headOf(), digest: story.trace.digestText };
    expect(read(encodeRunFile({ info, trace: story.trace }))).toEqual(inOrder(columnsOfTrace(story.trace)));
    const { trace } = modelOf({ info, trace: story.trace });
    expect([trace.text(0, 0), trace.arg(1, 1), trace.arg(1, 2), trace.textOf(99)]).toEqual([
      'Zo\u00eb \u2192 \ud83d\ude80',
      2 ** 45,
      -3,
      '',
    ]);
  });

  it('reads lanes whose numbers take two bytes', () => {
    const story = new TraceStory();
    story.at(1, 3, 'crash');
    story.at(2, 300, 'crash');
    const info = { ...headOf(), digest: story.trace.digestText };
    const decoded = decodeColumns(encodeRunFile({ info, trace: story.trace }));
    expect(decoded.columns.lanes).toEqual(Uint16Array.of(3, 300));
  });

  it('holds the events against the digest unless another one does', () => {
    const { info, trace } = syntheticRun({ events: 300 });
    const bytes = encodeRunFile({ info: { ...info, digest: '0123456789abcdef' }, trace });
    expect(() => decodeColumns(bytes)).toThrow('expected digest 0123456789abcdef');
    expect(read(bytes, false)).toEqual(inOrder(columnsOfTrace(trace)));
  });

  it('finds every damage, and says so', () => {
    const bytes = encodeRunFile(syntheticRun({ events: 300 }));
    fc.assert(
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
  it('come through a message as they were, every buffer handed over', () => {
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

it('stops unpacking soon after the bound, though a browser unpacks all that it is handed at once', async () => {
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
  await expect(inflated(packed, 'gzip')).rejects.toThrow('bytes behind the packing, found more');
  expect(unpackedBytes).toBeLessThan(2 * unpackedBytesMax(packed.length));
});
