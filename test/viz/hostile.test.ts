import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { chromeTrace } from '../../sim/trace/chrome_trace.ts';
import { decodeColumns, encodeRunFile } from '../../sim/trace/codec.ts';
import { arityOfKind, kindSchemas } from '../../sim/trace/kinds.ts';
import { TraceFormatError } from '../../sim/trace/run_info.ts';
import { Trace } from '../../sim/trace/trace.ts';
import { columnsOf, modelOfColumns } from './page_model.ts';
import { headOf } from './trace_builder.ts';

const numbers = fc.constantFrom(0, 1, 1, 2, 2, 3, 3, 4, 5, -1, 1000, 2 ** 31, 2 ** 50, -(2 ** 50));
const texts = [
  'null',
  '{}',
  'no json',
  '{"kind":"crash","member":1}',
  '{"kind":"crash","member":1,"mode":"__proto__"}',
  '{"kind":"partition","from":[1]}',
  '{"members":3,"events":[1],"sentence":5}',
  '<b onclick=x>',
];
const rows = fc.array(
  fc.record({
    kind: fc.nat(kindSchemas.length - 1),
    lane: fc.constantFrom(0, 1, 2, 3, 4),
    gapNs: fc.constantFrom(0, 1, 1e6, 1e12),
    back: fc.nat(5),
    args: fc.array(numbers, { minLength: 10, maxLength: 10 }),
  }),
  { maxLength: 30 },
);

describe('an untrusted trace with valid checksums', () => {
  it('is either loaded or rejected with a format error, in bounded CPU time', { tags: 'slow' }, async () => {
    await fc.assert(
      fc.property(rows, (list) => {
        const trace = new Trace();
        for (const text of texts) trace.string(text);
        list.forEach(({ kind, lane, gapNs, back, args }, i) => {
          trace.nowNs += gapNs;
          trace.begin(kind, lane, Math.max(-1, i - back - 1));
          for (const value of args.slice(0, arityOfKind[kind])) trace.argument(value);
        });
        const cpuBefore = process.cpuUsage();
        try {
          const { info, columns } = decodeColumns(
            encodeRunFile({ info: { ...headOf(), digest: trace.digestText }, trace }),
          );
          modelOfColumns(columnsOf(info, columns));
          for (const piece of chromeTrace({ info, trace })) expect(piece).not.toBe('');
        } catch (error) {
          if (!(error instanceof TraceFormatError)) throw error;
        }
        expect(process.cpuUsage(cpuBefore).user / 1000).toBeLessThan(1000);
      }),
      { numRuns: 40 },
    );
  });

  it('is rejected if an event is on an unknown lane', () => {
    const trace = new Trace();
    trace.begin(0, 65_535, -1);
    trace.argument(1);
    const info = { ...headOf(), digest: trace.digestText };
    const { columns } = decodeColumns(encodeRunFile({ info, trace }));
    expect(() => columnsOf(info, columns)).toThrow(/expected event 0 to be on one of \d lanes, found 65535/);
  });
});
