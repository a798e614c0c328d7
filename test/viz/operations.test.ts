import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { linearizationPlaces, modelOf, type Operation, Status } from './page_model.ts';
import { headOf, TraceBuilder } from './trace_builder.ts';
import { verbatim } from '../../sim/base/message.ts';

const ms = 1_000_000;
const endNs = 1000 * ms;

function operationsOf(trace: TraceBuilder['trace'], info: RunInfo): Operation[] {
  const { operations } = modelOf({ info, trace });
  return Array.from({ length: operations.length }, (_, row) => operations.at(row));
}

describe('operations', () => {
  it('describe their request and result', () => {
    const builder = new TraceBuilder();
    const call = (
      at: number,
      operation: number,
      kind: number,
      text: string,
      status: number,
      back: string,
    ): void => {
      const invoke = builder.at(at, 4, 'invoke', { operation, process: 1, operationKind: kind, text });
      builder.at(at + 1, 4, 'return', { operation, status, revision: 2, text: back }, invoke);
    };
    call(1, 1, 0, '{"kind":"put","key":"a","value":"3"}', 0, 'null');
    call(3, 2, 1, '{"kind":"get","key":"a"}', 0, '"3"');
    call(5, 3, 1, '{"kind":"get","key":"b"}', 0, 'null');
    call(7, 4, 3, '{"kind":"compareAndSwap","key":"a","expected":null,"value":"4"}', 0, 'false');
    call(9, 5, 2, '{"kind":"delete","key":"a"}', 1, 'connection refused');
    const words = operationsOf(builder.trace, headOf()).map(({ label, result }) => `${label}: ${result}`);
    expect(words).toEqual([
      'put a = 3: done',
      'get a: = 3',
      'get b: = (none)',
      'swap a: (none) \u2192 4: not swapped',
      'delete a: failed: connection refused',
    ]);
  });

  it('stay open to the end when they never return, and are unknown', () => {
    const builder = new TraceBuilder();
    builder.at(1, 4, 'invoke', { operation: 9, text: 'not json' });
    const [operation] = operationsOf(builder.trace, headOf());
    expect([operation?.status, operation?.endNs, operation?.returnEvent]).toEqual([
      Status.unknown,
      endNs,
      -1,
    ]);
  });

  it('carry the violation that blames them', () => {
    const builder = new TraceBuilder();
    const invoke = builder.at(1, 4, 'invoke', { operation: 9, operationKind: 1, text: '{"key":"a"}' });
    builder.at(2, 4, 'return', { operation: 9, text: '"1"' }, invoke);
    const other = builder.at(3, 4, 'invoke', { operation: 10, operationKind: 1, text: '{"key":"a"}' });
    builder.at(4, 4, 'return', { operation: 10, text: '"1"' }, other);
    const message = 'get(a) = 1 is too old';
    const violation = {
      id: 'history/linearizability',
      atNs: 2 * ms,
      ...verbatim(message),
      details: [],
      operations: [9, 10],
      evidence: [],
    };
    const [illegal, fine] = operationsOf(builder.trace, headOf({ violations: [violation] }));
    expect([illegal?.illegal, fine?.illegal]).toEqual([violation, null]);
  });
});

describe('linearization points', () => {
  it('lie within the operation and never before the predecessor', async () => {
    const points = fc.array(fc.tuple(fc.nat(1000), fc.nat(300), fc.nat(300), fc.nat(4)), { maxLength: 30 });
    await fc.assert(
      fc.property(points, (all) => {
        // Each generated operation takes effect at the time `point`, so sorting by it gives a valid
        // linearization.
        const sorted = all.toSorted((a, b) => a[0] - b[0]);
        const operations = sorted.map(([point, before, after, status], id) => ({
          id,
          startNs: Math.max(0, point - before),
          endNs: status === 2 ? Math.max(0, point - before) + 1 : point + after,
          status: status === 2 ? 2 : 0,
        }));
        const ids = operations.map(({ id }) => id);
        const columns = {
          startNs: Float64Array.from(operations, ({ startNs }) => startNs),
          endNs: Float64Array.from(operations, (operation) => operation.endNs),
          statuses: Uint8Array.from(operations, ({ status }) => status),
        };
        const places = linearizationPlaces(columns, [{ key: 'a', operations: ids }], (id) => id);
        let before = 0;
        for (const operation of operations) {
          const { id } = operation;
          const atNs = places.atNs[id] ?? -1;
          expect(atNs).toBeGreaterThanOrEqual(Math.max(before, operation.startNs));
          if (operation.status === 0) expect(atNs).toBeLessThanOrEqual(operation.endNs);
          expect([places.order[id], places.of[id]]).toEqual([id + 1, operations.length]);
          before = atNs;
        }
      }),
    );
  });
});
