import { expect, it } from 'vitest';
import { latencyAxis } from '../../../viz/drawing/latency.ts';
import { modelOf } from '../page_model.ts';
import { headOf, TraceBuilder } from '../trace_builder.ts';

it.each([
  [[600e3, 1.5e9], 44, [1e6, 1e7, 1e8, 1e9]],
  [[0, 10e9], 44, [1e4, 1e6, 1e8, 1e10]],
  [[2e6, 3e6], 44, [1e6, 1e7]],
  [[1e6, 1e6], 44, [1e6, 1e7]],
] as const)('the latency axis of %j in %d pixels covers it, with the ticks %j', (range, height, ticks) => {
  const { ticksNs, heightOf } = latencyAxis(range, height);
  expect(ticksNs).toEqual(ticks);
  for (const ns of [...range, ...ticks]) {
    expect(heightOf(ns)).toBeGreaterThanOrEqual(0);
    expect(heightOf(ns)).toBeLessThanOrEqual(height + 1e-9);
  }
});

it('a failed operation has a latency, which the range includes', () => {
  const builder = new TraceBuilder();
  builder.at(0, 4, 'invoke', { operation: 1, text: '{}' });
  builder.at(5, 4, 'return', { operation: 1, text: '{}' });
  builder.at(10, 4, 'invoke', { operation: 2, text: '{}' });
  builder.at(510, 4, 'return', { operation: 2, status: 2, text: '{}' });
  const { errorNs, errorLatencyNs, latencyRangeNs } = modelOf({
    info: headOf(),
    trace: builder.trace,
  }).metrics;
  expect([[...errorNs], [...errorLatencyNs], latencyRangeNs]).toEqual([[510e6], [500e6], [5e6, 500e6]]);
});
