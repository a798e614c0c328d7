import { expect, it } from 'vitest';
import { historyTimeline } from '../../cli/shared/history_timeline.ts';
import { checkParsedHistory, parseRecorded } from '../../sim/files/history_file.ts';
import { eventsOfKind } from '../../sim/trace/trace.ts';

const log = [
  '{:process 0, :type :invoke, :f :write, :value 1}',
  '{:process 1, :type :invoke, :f :read, :value nil}',
  '{:process 0, :type :ok, :f :write, :value 1}',
  '{:process 1, :type :ok, :f :read, :value 7}',
  '{:process 2, :type :invoke, :f :write, :value 2}',
];

it('gives each client a lane, describes its operations, and marks the one that cannot be linearized', () => {
  const recorded = parseRecorded(log.join('\n'));
  const result = checkParsedHistory(recorded, { stepsMax: 1000 });
  const run = historyTimeline('log.edn', recorded, result);
  expect(run?.info.lanes.map(({ name }) => name)).toEqual(['world', 'process 0', 'process 1', 'process 2']);
  if (run === null) return;
  const { trace, info } = run;
  const texts = (kind: 'invoke' | 'return'): string[] =>
    eventsOfKind(trace, kind).map((row) => trace.text(row, 3));
  expect(texts('invoke').join()).toContain('":write 1"');
  expect(texts('return').join()).toContain('"= 7"');
  expect(texts('return')).toHaveLength(2);
  const [violation] = info.verdict.violations;
  const read = trace.arg(eventsOfKind(trace, 'invoke')[1] as number, 0);
  expect(violation?.operations[0]).toBe(read);
});
