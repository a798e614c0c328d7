import { readdirSync, readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { describe, expect, it } from 'vitest';
import { registersOf, textsOf } from '../../../../sim/checkers/history/jepsen.ts';
import { readJepsenLog } from '../../../../sim/checkers/history/jepsen_log.ts';
import { readJepsenMaps } from '../../../../sim/checkers/history/jepsen_maps.ts';
import { checkLinearizability, kvModelFor } from '../../../../sim/checkers/linearizability/keys.ts';
import { isOpen, partsOf } from '../../../../sim/checkers/linearizability/model.ts';
import { checkTextStore, textModel } from '../../../../sim/checkers/linearizability/texts.ts';
import { searchByModel } from '../../../../sim/checkers/linearizability/model_search.ts';
import { conformanceData } from '../../../support/conformance_data.ts';

/** Recorded histories whose verdicts are known. */
const { directory: root, isAvailable } = conformanceData('linearizability');
const stepsMax = 50_000_000;

const read = (...path: string[]): string => readFileSync(resolve(root, ...path), 'utf8');

describe.runIf(isAvailable)('recorded histories', () => {
  it("of Jepsen's etcd test get the known verdict within the step budget", { tags: 'slow' }, () => {
    const rows = read('jepsen-etcd', 'verdicts.tsv').trim().split('\n').slice(1);
    expect(rows.length).toBeGreaterThan(0);
    for (const row of rows) {
      const [file, linearizable] = row.split('\t') as [string, string];
      const history = registersOf(readJepsenLog(read('jepsen-etcd', file)));
      const { verdict, explanations } = checkLinearizability(history, { stepsMax });
      const wanted = linearizable === 'true' ? 'linearizable' : 'violation';
      expect(verdict, file).toBe(wanted);
      expect(
        explanations.every(({ smallest }) => smallest),
        file,
      ).toBe(true);
      const relevant = history.filter(
        (operation) =>
          operation.outcome.status === 'ok' ||
          (isOpen(operation) && operation.input.kind !== 'get' && operation.outcome.status === 'unknown'),
      );
      expect(
        searchByModel(kvModelFor(relevant))(relevant, { stepsMax }).verdict,
        `${file}, by the model`,
      ).toBe(wanted);
    }
  });

  it("of Porcupine's key-value store get the known verdict", { tags: 'slow' }, () => {
    const files = readdirSync(resolve(root, 'kv')).sort();
    expect(files.length).toBeGreaterThan(0);
    for (const file of files) {
      const { verdict } = checkTextStore(textsOf(readJepsenMaps(read('kv', file), false)), { stepsMax });
      expect(verdict, file).toBe(file.includes('-bad') ? 'violation' : 'linearizable');
    }
  });

  it('are split by key', () => {
    const history = textsOf(readJepsenMaps(read('kv', 'c10-ok.txt'), false));
    expect(partsOf(history, textModel).size).toBe(10);
  });
});
