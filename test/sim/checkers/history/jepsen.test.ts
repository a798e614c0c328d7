/** Verdicts that follow from the source of Jepsen's and Maelstrom's checkers. */
import { expect, it } from 'vitest';
import { checkRecording } from '../../../../sim/api/checkers.ts';

/** Each operation is `PROCESS TYPE F VALUE`: a call, and a response of that type. */
const ednOf = (operations: readonly string[]): string =>
  operations
    .flatMap((operation) => {
      const [process, type, f, ...value] = operation.split(' ');
      return ['invoke', type].map(
        (each) => `{:process ${process}, :type :${each}, :f :${f}, :value ${value.join(' ')}}`,
      );
    })
    .join('\n');

const final = ', :final? true';
const watched = (process: number, revision: number, log: string): string =>
  `${process} ok watch {:revision ${revision}, :log [${log}]}`;

it.each([
  ['set', 'failed', ['0 ok broadcast 1', '2 info broadcast 2', '1 ok read [1 2]', `1 ok read [1]${final}`]],
  ['set', 'passed', ['0 ok add 1', '1 ok read #{}', `1 ok read #{1}${final}`]],
  ['linearizable-set', 'failed', ['0 ok add 1', '1 ok read #{}', `1 ok read #{1}${final}`]],
  ['bank', 'failed', ['0 ok read {0 5, 1 5}', '0 ok read {0 5, 1 4}', `0 ok read {0 6, 1 4}${final}`]],
  ['counter-bounds', 'failed', ['0 ok add 1', '1 ok read 0', `1 ok read 1${final}`]],
  ['eventual-counter', 'passed', ['0 ok add 1', '1 ok read 0', `1 ok read 1${final}`]],
  ['set', 'inconclusive', ['1 ok read #{}', '0 ok add 1', '1 fail read nil']],
  ['set', 'inconclusive', ['0 info add 1', '1 ok read #{}']],
  ['set', 'failed', ['0 ok add 1', '1 ok read #{}']],
  ['set', 'passed', ['0 ok add 1', '1 ok read #{1}', '0 ok add 2']],
  ['linearizable-set', 'inconclusive', ['1 ok read #{}', '0 ok add 1']],
  ['linearizable-set', 'passed', ['0 ok add 1', '0 ok remove 1', '1 ok read #{}']],
  ['watch', 'passed', [watched(0, 3, '1 2'), watched(1, 3, '1 2')]],
  ['watch', 'inconclusive', [watched(0, 3, '1 2'), watched(1, 2, '1')]],
  ['watch', 'failed', [watched(0, 3, '1 2'), watched(1, 2, '2')]],
  ['long-fork', 'passed', ['0 ok write [[:w 0 1]]', '1 ok read [[:r 0 1] [:r 1 nil]]']],
  [
    'long-fork',
    'inconclusive',
    ['0 ok write [[:w 0 1]]', '0 ok write [[:w 0 2]]', '1 ok read [[:r 0 1] [:r 1 nil]]'],
  ],
])('the %s model says %s for %j', (model, verdict, operations) => {
  expect(checkRecording(ednOf(operations), { model }).verdict).toBe(verdict);
});
