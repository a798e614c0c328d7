import { describe, expect, it } from 'vitest';
import type { TransactionStep, Transaction } from '../../../../sim/checkers/history/operation.ts';
import { lineOfLog } from '../../../../sim/checkers/linearizability/report.ts';
import { isBroken, checkIsolation, levelNames } from '../../../../sim/checkers/transactions/levels.ts';
import { keyOrders } from '../../../../sim/checkers/transactions/register_order.ts';
import { runs } from '../../../support/runs.ts';
import { type Draw, drawFrom } from '../linearizability/histories.ts';
import { type DatabaseShape, isolations, recordTransactions } from './database.ts';
import { naiveLevels } from './naive.ts';

const pick = <Item>(items: readonly Item[], draw: Draw): Item => items[draw(items.length)] as Item;

function smallShape(draw: Draw, isList: boolean): DatabaseShape {
  return {
    isolation: pick(isolations, draw),
    isStale: draw(4) === 0,
    transactions: 2 + draw(4),
    clients: 1 + draw(4),
    keys: 1 + draw(2),
    isList,
    stepsMax: 3,
    unknownPer100: draw(2) * 30,
  };
}

/** Adds to or removes from the result of one read. */
function withAnomaly(history: readonly Transaction[], draw: Draw): Transaction[] {
  const at = draw(history.length);
  return history.map((each, place) => {
    if (place !== at || each.outcome.status !== 'ok') return each;
    const output = each.outcome.output.map((step) => {
      if (step.kind !== 'read' || draw(2) === 0) return step;
      const { value } = step;
      if (!Array.isArray(value)) return { ...step, value: draw(3) === 0 ? null : 1 + draw(6) };
      return {
        ...step,
        value: draw(3) === 0 ? [...value, 1 + draw(8)] : value.slice(0, draw(value.length + 1)),
      };
    });
    return { ...each, outcome: { status: 'ok', output } };
  });
}

const format = (history: readonly Transaction[]): string =>
  history
    .map(({ id, process, callNs, returnNs, outcome, input }) =>
      JSON.stringify([
        id,
        process,
        callNs,
        returnNs,
        outcome.status,
        outcome.status === 'ok' ? outcome.output : input.steps,
      ]),
    )
    .join('\n');

const defined = (level: string): string => level.replace('strict', 'strong');

describe('isolation levels', () => {
  it.each(['lists', 'registers'])('match the definition: %s', (kind) => {
    const isList = kind === 'lists';
    let [checked, broken, missed] = [0, 0, 0];
    for (let seed = 1; checked < runs(120, 25_000); seed++) {
      const draw = drawFrom(seed);
      const recorded = recordTransactions(smallShape(draw, isList), draw);
      const history = draw(2) === 0 ? recorded : withAnomaly(recorded, draw);
      const naive = naiveLevels(history);
      if (naive === null) continue;
      checked++;
      const isCertain = isList && naive.worlds === 1;
      const sizeOf = (level: string): number => naive.sizes.get(defined(level)) as number;
      const report = checkIsolation(history, lineOfLog);
      const where = (): string => `seed ${seed}\n${format(history)}\n${JSON.stringify(report, null, 1)}`;
      const breaks = report.anomalies.flatMap((each) => each.breaks);
      for (const level of levelNames) {
        const [wanted, found] = [sizeOf(level) < Infinity, isBroken(level, breaks)];
        // With registers, or appends that are never read, the order of a key's versions is not fully known.
        // The checker may then miss a violation, but must report that it is unsure. It must never report a
        // false violation.
        if ((found || isCertain || report.unordered === 0) && found !== wanted)
          expect.fail(`${level}, ${where()}`);
        broken += wanted ? 1 : 0;
        missed += wanted && !found ? 1 : 0;
      }
      // If the checker assumes nothing about the order of each key's writes, it may find fewer violations,
      // but never a false one.
      for (const level of isList ? [] : checkIsolation(history, lineOfLog, 'none').broken)
        if (sizeOf(level) === Infinity) expect.fail(`${level} with nothing assumed, ${where()}`);
      for (const level of isCertain ? report.broken : []) {
        const cycles = report.anomalies.filter(
          (each) => each.picture !== null && each.breaks.includes(level),
        );
        const sizes = cycles.map(({ transactions }) => transactions.length);
        if (sizeOf(level) > 0 && Math.min(...sizes) !== sizeOf(level)) expect.fail(`${level}, ${where()}`);
      }
    }
    expect(broken).toBeGreaterThan(100);
    expect(missed / broken).toBeLessThan(0.006);
  });

  it.each(keyOrders.filter((keys) => keys !== 'none'))(
    'match the definition if registers are assumed to be %s',
    { tags: 'slow' },
    (keys) => {
      let [checked, broken, missed, gained] = [0, 0, 0, 0];
      for (let seed = 1; checked < runs(300, 5000); seed++) {
        const draw = drawFrom(seed);
        const recorded = recordTransactions({ ...smallShape(draw, false), transactions: 3 + draw(3) }, draw);
        const history = draw(2) === 0 ? recorded : withAnomaly(recorded, draw);
        const written = history.flatMap(({ input }) => input.steps).filter(({ kind }) => kind === 'write');
        // Skip histories that read a value that was never written, because the brute-force reference cannot
        // handle them.
        const isKnown = ({ key, value }: TransactionStep): boolean =>
          value === null || written.some((each) => each.key === key && each.value === value);
        if (!history.every(({ outcome }) => outcome.status !== 'ok' || outcome.output.every(isKnown)))
          continue;
        const naive = naiveLevels(history, keys);
        if (naive === null) continue;
        checked++;
        const [report, plain] = [
          checkIsolation(history, lineOfLog, keys),
          checkIsolation(history, lineOfLog),
        ];
        for (const level of levelNames) {
          const [wanted, found] = [
            (naive.sizes.get(defined(level)) as number) < Infinity,
            isBroken(level, report.broken),
          ];
          const before = isBroken(level, plain.broken);
          if ((found || before) && !(found && wanted))
            expect.fail(`${level}, seed ${seed}\n${format(history)}`);
          broken += wanted ? 1 : 0;
          missed += wanted && !found ? 1 : 0;
          gained += found && !before ? 1 : 0;
        }
      }
      expect(gained).toBeGreaterThan(0);
      expect(missed / broken).toBeLessThan(0.03);
    },
  );

  it.each(isolations)('are reported exactly as a store implements them: %s', (isolation) => {
    const found = new Set<string>();
    for (let seed = 1; seed <= runs(8, 2000); seed++) {
      const draw = drawFrom(seed);
      const shape = { isolation, transactions: 60, clients: 6, keys: 4, stepsMax: 4, unknownPer100: 5 };
      const history = recordTransactions({ ...shape, isList: seed % 2 === 0, isStale: seed % 4 > 1 }, draw);
      const { broken, anomalies } = checkIsolation(history, lineOfLog);
      for (const { name } of anomalies) found.add(name);
      const own = seed % 4 > 1 ? isolation : `strong ${isolation}`.replace('strong serial', 'strict serial');
      expect(isBroken(own, broken), `seed ${seed}: ${JSON.stringify(anomalies, null, 1)}`).toBe(false);
    }
    expect([...found].sort((a, b) => (a < b ? -1 : 1))).toEqual(expect.arrayContaining(typical[isolation]));
  });
});

const typical = {
  'read uncommitted': ['G1a', 'G1b', 'G1c', 'incompatible order'],
  'read committed': ['G-single', 'G2-item', 'internal'],
  'snapshot isolation': ['G2-item'],
  serializable: ['G-single-process', 'G-single-realtime'],
};
