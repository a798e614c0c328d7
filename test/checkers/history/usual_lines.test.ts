import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { EtcdOperation } from '../../../sim/services/etcd/checkers/history/etcd_history.ts';
import { parseJsonLines, writeJsonLines } from '../../../sim/services/etcd/checkers/history/json_lines.ts';
import { usualOperation } from '../../../sim/services/etcd/checkers/history/usual_lines.ts';
import { drawFrom } from '../linearizability/histories.ts';
import { operationOf } from '../plain_history.ts';
import { recordStoreHistory } from '../store/real_store.ts';

const operations: EtcdOperation[] = [];
const mix = { puts: 25, gets: 25, swaps: 25, deletes: 25, rich: false };
recordStoreHistory(
  { operations: 200, clients: 3, keys: 2, unknownPer1000: 0, values: 0, ...mix },
  drawFrom(1),
  (each) => operations.push(operationOf(each)),
);
const lines = writeJsonLines({ operations, watches: [] })
  .split(/(?<=\n)/)
  .slice(1)
  .flatMap((line) => [
    line,
    line.replace(',"call"', ',"client":"c1","call"').replace('}}\n', ',"term":2}}\n'),
  ]);

/** Parses a line with the general parser. The leading space keeps the fast path from recognizing the line. */
const ordinarily = (line: string): unknown => parseJsonLines(` ${line}`).operations[0];

it('the fast path parses lines like the general parser', () => {
  expect(lines.map((line) => usualOperation(line, 0))).toEqual(lines.map(ordinarily));
});

it('with one extra character in a line, the fast path agrees or declines', () => {
  let accepted = 0;
  const letters = fc.constantFrom('0', '9', '\\', '"', 'é', '\t', 'x');
  fc.assert(
    fc.property(fc.constantFrom(...lines), fc.nat(), letters, (line, place, letter) => {
      const at = place % line.length;
      const changed = line.slice(0, at) + letter + line.slice(at);
      const read = usualOperation(changed, 0);
      if (read === null) return;
      accepted++;
      expect(read).toEqual(ordinarily(changed));
    }),
    { numRuns: 2000 },
  );
  expect(accepted).toBeGreaterThan(0);
});
