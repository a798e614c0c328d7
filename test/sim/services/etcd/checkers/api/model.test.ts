import { expect, it } from 'vitest';
import type { Exchange } from '../../../../../../sim/services/etcd/checkers/api/exchanges.ts';
import { type Stage, Variables } from '../../../../../../sim/services/etcd/checkers/api/model.ts';
import { drawFrom } from '../../../../checkers/linearizability/histories.ts';

it('the index of a variable gives the same values as a scan of all its assignments', () => {
  for (let seed = 0; seed < 100; seed++) {
    const draw = drawFrom(seed);
    const variables = new Variables<string, number>(() => -1);
    const all: { value: number; start: number; end: number; by: Exchange }[] = [];
    const scan = (reader: Exchange, stage: Stage): number[] => {
      const since = stage === 'arrival' ? reader.fresh : reader.since;
      const applied = all.filter(
        ({ end, by }) =>
          end < since ||
          (by === reader && stage === 'after' && end < Infinity) ||
          (end < reader.start && by.route.member === reader.route.member),
      );
      const latest = Math.max(-1, ...applied.map(({ start }) => start));
      const values = all
        .filter(
          ({ start, end, by }) => start < reader.end && end > latest && (by !== reader || stage === 'after'),
        )
        .map(({ value }) => value);
      return [...new Set([...(latest < 0 ? [-1] : []), ...values])];
    };
    const exchanges = Array.from({ length: 40 }, (_, at) => {
      const start = 10 * at + 1;
      const fresh = Math.max(0, start - draw(draw(5) === 0 ? 300 : 5));
      const times = { start, end: start + 1 + draw(40), fresh, since: draw(2) === 0 ? fresh : start };
      return {
        ...times,
        route: { member: draw(3) },
        request: { kind: 'put' },
        isLocal: true,
      } as unknown as Exchange;
    });
    for (const by of exchanges.filter(() => draw(2) === 0)) {
      const isCertain = draw(4) > 0;
      const value = draw(isCertain ? 20 : 2);
      variables.set('x', value, by, isCertain);
      all.push({ value, start: by.start, end: isCertain ? by.end : Infinity, by });
    }
    for (const by of exchanges.sort((a, b) => a.end - b.end)) {
      const stages = ['arrival', 'before', 'after'] as const;
      expect(stages.map((stage) => variables.possible('x', by, stage))).toEqual(
        stages.map((stage) => scan(by, stage)),
      );
      const value = draw(20);
      if (draw(2) === 0 && variables.observe('x', value, by).some((each) => each !== value))
        all.push({ value, start: by.since, end: by.end, by });
    }
  }
});
