import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { drawFlags, layOutFlags } from '../../viz/drawing/faults.ts';
import { type Flag, type Frame, layOutRows, overlappingFaults, palettes, type Row } from './page_model.ts';
import { threeMembers } from './trace_builder.ts';

const width = 1000;

const faultOf = (atNs: number, lengthNs: number): Flag =>
  ({ kind: 'fault', atNs, label: 'crash n1', short: 'crash', fault: { endNs: atNs + lengthNs } }) as Flag;

/** Builds a frame with one nanosecond per pixel, and collects the x of each line across all of its lanes. */
function frameOf(flags: readonly Flag[], height: number, violations: readonly unknown[] = [], violation = 0) {
  const rows = layOutRows(threeMembers, height, [], new Map(), [], overlappingFaults(flags));
  const lines: number[] = [];
  const context = {
    measureText: (text: string) => ({ width: 6 * text.length }),
    fillText: () => undefined,
    fillRect(x: number, _y: number, _width: number, length: number) {
      if (length > rows.height / 2) lines.push(x + 1);
    },
  };
  const frame = {
    context,
    model: { flags, info: { verdict: { violations } } },
    window: { startNs: 0, endNs: width },
    nsPerPixel: 1,
    detail: 'overview',
    palette: palettes.light,
    cone: null,
    rows,
    width,
    violation,
  } as unknown as Frame;
  return { frame, lane: rows.list[0] as Row, lines };
}

it('covers every fault in view with one bar, and lets nothing overlap', { tags: 'slow' }, async () => {
  const span = fc.tuple(fc.integer({ min: -300, max: width }), fc.oneof(fc.nat(5), fc.nat(1500)));
  const spans = fc.array(span, { maxLength: 400, size: 'max' });
  await fc.assert(
    fc.property(fc.oneof(fc.array(span), spans), fc.constantFrom(200, 600), (drawn, height) => {
      const flags = drawn.toSorted(([a], [b]) => a - b).map(([atNs, lengthNs]) => faultOf(atNs, lengthNs));
      const { frame, lane } = frameOf(flags, height);
      const bars = layOutFlags(frame, lane);
      const isCovered = (flag: Flag): boolean => {
        const [start, end] = [Math.max(0, flag.atNs), Math.min(width, flag.fault?.endNs ?? 0)];
        const own = bars.filter((bar) => bar.flags.includes(flag));
        return (
          end < 0 || (own.length === 1 && own.every((bar) => bar.x <= start && bar.x + bar.barWidth >= end))
        );
      };
      expect(flags.filter((flag) => !isCovered(flag))).toEqual([]);
      const overlapping = bars.filter((a) =>
        bars.some((b) => a !== b && a.line === b.line && a.x <= b.x && b.x < a.x + a.width),
      );
      expect(overlapping).toEqual([]);
    }),
  );
});

it('grows for overlapping faults, and merges and counts them where it cannot', () => {
  const flags = [0, 100, 200, 300, 400].map((atNs) => faultOf(atNs, 500));
  const labelsAt = (height: number): string[] => {
    const { frame, lane } = frameOf(flags, height);
    return layOutFlags(frame, lane).map(({ text }) => text);
  };
  expect(labelsAt(600)).toEqual(flags.map(({ label }) => label));
  expect(labelsAt(200)).toEqual(['2 faults', '2 faults', 'crash n1']);
});

it('draws a line only for the violation that is shown, at the time when it occurred', () => {
  const violations = [{ atNs: 700 }, { atNs: 200 }].map((each) => ({ ...each, message: 'lost' }));
  const flags = violations.map(
    (description) =>
      ({
        kind: 'violation',
        atNs: width,
        occurredNs: description.atNs,
        label: '',
        short: 'id',
        description,
      }) as unknown as Flag,
  );
  const linesOf = (violation: number): number[] => {
    const { frame, lines } = frameOf(flags, 600, violations, violation);
    drawFlags(frame);
    return lines;
  };
  expect([linesOf(0), linesOf(1)]).toEqual([[700], [200]]);
});
