import { describe, expect, it } from 'vitest';
import { textsOf } from '../../../../sim/checkers/history/jepsen.ts';
import { readJepsenMaps } from '../../../../sim/checkers/history/jepsen_maps.ts';
import type { TextOperation } from '../../../../sim/checkers/history/operation.ts';
import { lineOfLog } from '../../../../sim/checkers/linearizability/report.ts';
import { checkTextStore } from '../../../../sim/checkers/linearizability/texts.ts';
import { runs } from '../../../support/runs.ts';
import { changed, describeSensitivity, type Mutant } from '../mutants.ts';
import { drawFrom } from './histories.ts';

const event = (process: number, type: string, f: string, value: string): string =>
  `{:process ${process}, :type :${type}, :f :${f}, :key "k", :value ${value}}`;

function check(...events: string[]): ReturnType<typeof checkTextStore> {
  return checkTextStore(textsOf(readJepsenMaps(events.join('\n'), false)), {
    stepsMax: 100_000,
    time: lineOfLog,
  });
}

describe('a store of appendable strings', () => {
  it('applies concurrent appends in any order', () => {
    const run = (text: string): string =>
      check(
        event(1, 'invoke', 'append', '"a"'),
        event(2, 'invoke', 'append', '"b"'),
        event(1, 'ok', 'append', '"a"'),
        event(2, 'ok', 'append', '"b"'),
        event(3, 'invoke', 'get', 'nil'),
        event(3, 'ok', 'get', `"${text}"`),
      ).verdict;
    expect([run('ab'), run('ba'), run('a'), run('aba')]).toEqual([
      'linearizable',
      'linearizable',
      'violation',
      'violation',
    ]);
  });

  it('starts empty; a put replaces', () => {
    const { verdict, linearizations } = check(
      event(1, 'invoke', 'get', 'nil'),
      event(1, 'ok', 'get', '""'),
      event(1, 'invoke', 'append', '"a"'),
      event(1, 'ok', 'append', '"a"'),
      event(1, 'invoke', 'put', '"b"'),
      event(1, 'ok', 'put', '"b"'),
      event(1, 'invoke', 'get', 'nil'),
      event(1, 'ok', 'get', '"b"'),
    );
    expect(verdict).toBe('linearizable');
    expect(linearizations).toEqual([{ key: 'k', operations: [1, 2, 3, 4] }]);
  });

  it('explains a violation with log line numbers', () => {
    const { violations } = check(
      event(1, 'invoke', 'append', '"a"'),
      event(1, 'ok', 'append', '"a"'),
      event(2, 'invoke', 'get', 'nil'),
      event(2, 'ok', 'get', '""'),
    );
    expect(violations[0]?.message).toBe(
      'get(k) = "" by process 2, from line 3 to line 4, has no place in any order of the operations on k',
    );
    expect(violations[0]?.details.map((line) => line.message)).toContain(
      '  Before append(k, "a") by process 1? No: that had returned at line 2, and this one began at line 3.',
    );
  });
});

/** Generates appends and gets that take effect in order. Adjacent operations often overlap. */
function realTexts(size: number, seed: number): TextOperation[] {
  const draw = drawFrom(seed);
  let text = '';
  return Array.from({ length: 4 * size }, (_, n): TextOperation => {
    const kind = (['append', 'append', 'get', 'get', 'put'] as const)[draw(n === 0 ? 1 : 5)] as 'append';
    const value = kind === 'append' ? `${n};` : kind === 'put' ? `only ${n};` : '';
    text = kind === 'append' ? text + value : kind === 'put' ? value : text;
    return {
      id: n + 1,
      process: n,
      input: { kind, key: 'k', value },
      callNs: 10 * n - draw(15),
      callSequence: 0,
      returnNs: 10 * n + 1 + draw(15),
      returnSequence: 1,
      outcome: { status: 'ok', output: kind === ('get' as string) ? text : null },
    };
  });
}

/** Operations that are at least this many positions apart in the history do not overlap in time. */
const apart = 3;

function numberOf(part: string | undefined): number {
  return Number(/\d+/.exec(part ?? '')?.[0]);
}

/** Mutates the result of a get whose first and last appends did not overlap. */
function showing(change: (parts: readonly string[]) => readonly string[]): Mutant<TextOperation[]> {
  return (operations, pick) => {
    const places = operations.flatMap(({ outcome }, at) => {
      const parts = outcome.status === 'ok' ? (outcome.output ?? '').split(/(?<=;)/) : [];
      return numberOf(parts.at(-1)) - numberOf(parts[0]) >= apart ? [{ at, parts }] : [];
    });
    const place = places[pick % Math.max(1, places.length)];
    if (place === undefined) return null;
    const output = change(place.parts).join('');
    return changed(operations, place.at, (each) => ({ ...each, outcome: { status: 'ok', output } }));
  };
}

describeSensitivity('the history of one appendable string', {
  numRuns: runs(3, 150),
  truth: realTexts,
  check: (operations) => checkTextStore(operations, { stepsMax: 100_000 }).violations.map(({ id }) => id),
  mutants: {
    'history/linearizability': [
      showing((parts) => parts.slice(1)),
      showing(([first = '', ...rest]) => [first, first, ...rest]),
      showing((parts) => [...parts.slice(-1), ...parts.slice(0, -1)]),
      showing((parts) => [...parts, 'nobody']),
    ],
  },
});
