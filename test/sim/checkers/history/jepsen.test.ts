/** Verdicts that follow from the source of the checkers of Jepsen, Maelstrom, Elle and Knossos. */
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

const sent = (process: number, offset: number): string =>
  `${process} ok send [[:send 7 [${offset} ${offset}]]]`;
const polled = (process: number, offset: number): string =>
  `${process} ok poll [[:poll {7 [[${offset} ${offset}]]}]]`;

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
  ['linearizable-set', 'failed', ['0 ok add 1', '1 ok read [1 1]']],
  ['counter-bounds', 'inconclusive', ['0 ok add 1', '1 fail read nil']],
  ['sequential', 'passed', ['0 ok write 3', '1 ok read [3 [nil "3_1" "3_0"]]']],
  ['sequential', 'failed', ['0 ok write 3', '1 ok read [3 ["3_2" nil "3_0"]]']],
  ['kafka', 'passed', [sent(0, 0), polled(1, 0)]],
  ['kafka', 'failed', [sent(0, 0), sent(0, 1), polled(1, 0)]],
  ['kafka', 'passed', [sent(0, 0), '0 info send [[:send 7 1]]', polled(1, 0)]],
  ['kafka', 'failed', [polled(1, 0), sent(0, 0)]],
  ['kafka', 'failed', ['0 ok txn [[:send 7 [0 0]] [:poll {7 [[0 0]]}]]']],
  ['kafka', 'failed', [sent(0, 1), '0 info send [[:send 7 0]]', polled(1, 0), polled(1, 1)]],
  ['kafka', 'failed', [sent(0, 0), polled(1, 0), '1 ok assign [7 8]', polled(1, 0)]],
  ['kafka', 'failed', [sent(0, 0), polled(1, 0), '1 fail assign [8]', polled(1, 0)]],
  ['kafka', 'passed', [sent(0, 0), polled(1, 0), '1 ok assign [8]', '1 ok assign [7]', polled(1, 0)]],
  ['kafka', 'passed', [sent(0, 0), '1 ok subscribe [7]', polled(1, 0), polled(1, 0)]],
  ['serializable', 'inconclusive', ['0 ok txn [[:append 1 1]]', '1 ok txn [[:append 2 1]]']],
  ['strict-serializable', 'passed', ['0 ok txn [[:append 1 1]]', '1 ok txn [[:append 2 1]]']],
  ['strict-serializable', 'inconclusive', ['0 ok txn [[:append 1 1] [:r 1 [1]]]']],
  ['serializable', 'passed', ['0 ok txn [[:append 1 1]]', '1 ok txn [[:r 1 [1]]]']],
  ['read-committed', 'failed', ['0 fail txn [[:append 1 1]]', '1 ok txn [[:r 1 [1]]]']],
  ['registers', 'failed', ['0 ok write 1', '0 ok cas [2 3]']],
  ['registers', 'passed', ['0 ok write 1', '0 fail cas [1 2]', '0 info cas [1 3]', '1 ok read 3']],
  ['mutex', 'passed', ['0 ok acquire nil', '1 ok release nil', '1 ok acquire nil']],
  ['mutex', 'failed', ['0 ok acquire nil', '0 ok acquire nil']],
  ['mutex', 'failed', ['0 ok release nil']],
  ['unordered-queue', 'passed', ['0 ok enqueue 1', '0 ok enqueue 1', '1 ok dequeue 1', '1 ok dequeue 1']],
  ['unordered-queue', 'failed', ['0 ok enqueue 1', '1 ok dequeue 1', '1 ok dequeue 1']],
  ['fifo-queue', 'failed', ['0 ok enqueue 1', '0 ok enqueue 2', '1 ok dequeue 2']],
])('the %s model says %s for %j', (model, verdict, operations) => {
  expect(checkRecording(ednOf(operations), { model }).verdict).toBe(verdict);
});

it.each([
  ['counter-bounds', ['0 ok add 1', '0 ok add 1', '1 fail read nil']],
  ['counter-bounds', ['0 ok add 1', '0 ok add -2', '1 info read nil']],
  ['set', ['0 ok add 1', '0 ok add 2', '1 fail read nil', '1 fail read nil']],
])('an unread %s is recognized by its adds: %j', (model, operations) => {
  expect(checkRecording(ednOf(operations))).toMatchObject({ model, verdict: 'inconclusive' });
});

it('a message quotes a string once', () => {
  const [stale] = checkRecording(ednOf(['0 ok write "a"', '0 ok write "b"', '1 ok read "a"'])).violations;
  expect(stale?.message).toContain('nothing wrote "a" afterwards');
  expect(stale?.details.map(({ message }) => message).join()).toContain('the value is "b"');
  expect(() => checkRecording(ednOf(['0 ok cas "a"']))).toThrow(/found "a"$/);
  expect(() => checkRecording(ednOf(['0 ok cas ["a"]']))).toThrow(/found \["a"\]$/);
});
