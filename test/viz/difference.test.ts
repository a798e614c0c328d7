import { describe, expect, it } from 'vitest';
import { firstDifference, laneDifferences, modelOf } from './page_model.ts';
import { TraceBuilder, headOf, threeMembers } from './trace_builder.ts';
import { syntheticRun } from './synthetic_trace.ts';

function traceOf(build: (builder: TraceBuilder) => void): ReturnType<typeof modelOf>['trace'] {
  const builder = new TraceBuilder();
  build(builder);
  return modelOf({ info: headOf(), trace: builder.trace }).trace;
}

describe('the difference of two runs', () => {
  it('is the trace length for equal runs and for a prefix', () => {
    const whole = modelOf(syntheticRun({ events: 3000, violation: false })).trace;
    expect(firstDifference(whole, modelOf(syntheticRun({ events: 3000, violation: false })).trace)).toBe(
      whole.length,
    );
    const part = modelOf(syntheticRun({ events: 1000, violation: false })).trace;
    expect(laneDifferences(whole, whole, threeMembers)).toEqual([]);
    expect(firstDifference(part, whole)).toBe(part.length);
  });

  it('compares strings by content, not by their index in the string table', () => {
    const a = traceOf((builder) => {
      builder.at(1, 0, 'note', { text: 'first' });
      builder.at(2, 0, 'note', { text: 'same' });
    });
    const b = traceOf((builder) => {
      builder.trace.string('unused');
      builder.at(1, 0, 'note', { text: 'first' });
      builder.at(2, 0, 'note', { text: 'same' });
    });
    expect(firstDifference(a, b)).toBe(2);
  });

  it('is also found per lane, ignoring shifted event indexes', () => {
    const a = traceOf((builder) => {
      builder.at(1, 1, 'pause');
      builder.at(2, 2, 'pause');
      builder.at(3, 3, 'pause');
    });
    const b = traceOf((builder) => {
      builder.at(1, 1, 'pause');
      builder.at(1, 1, 'resume');
      builder.at(2, 2, 'pause');
    });
    expect(firstDifference(a, b)).toBe(1);
    expect(laneDifferences(a, b, threeMembers).map((found) => [found.lane.name, found.a, found.b])).toEqual([
      ['n1', -1, 1],
      ['n3', 2, -1],
    ]);
  });
});
