import { expect, it } from 'vitest';
import { Kind, logLevelNames } from '../../../sim/trace/kinds.ts';
import { divergenceBesidesLogs, eventInReplay, isSameLine } from '../../../sim/trace/replay_match.ts';
import { Trace } from '../../../sim/trace/trace.ts';

/** Each word is an event, as `kind:text`. A write is caused by the previous one. */
function traceOf(words: string): Trace {
  const trace = new Trace();
  let cause = -1;
  for (const [kind, text = ''] of words.split(' ').map((word) => word.split(':'))) {
    const fault = JSON.stringify({ kind, trigger: { kind: 'log', text } });
    if (kind === 'write') cause = trace.add(Kind.write, 1, cause, trace.string(text));
    else if (kind === 'wait') trace.nowNs += Number(text);
    else if (kind === 'note') trace.add(Kind.note, 0, -1, trace.string(`${text} sent null`));
    else if (kind === 'info' || kind === 'debug')
      trace.add(Kind.log, 1, cause, logLevelNames.indexOf(kind), trace.string(text));
    else trace.add(Kind.fault, 0, -1, trace.string(fault));
  }
  return trace;
}

it.for([
  ['write:a write:b', 'info:x write:a info:b write:b info:z', undefined],
  ['info:x write:a', 'note:c1 write:a', undefined],
  ['info:line9 kill:line9', 'info:line10 kill:line10', undefined],
  ['write:[redacted] write:b', 'write:a write:[redacted]', undefined],
  ['write:[redacted] write:b', 'write:a write:c', { recorded: 1, replayed: 1 }],
  ['write:a[redacted]', 'write:b[redacted]', { recorded: 0, replayed: 0 }],
  ['kill:x', 'pause:x', { recorded: 0, replayed: 0 }],
  ['write:a write:b', 'info:x write:a write:c', { recorded: 1, replayed: 2 }],
  ['write:a', 'info:x wait:2 write:a', undefined],
  ['write:a', 'wait:2 write:a', { recorded: 0, replayed: 0 }],
  ['write:a', 'info:x wait:5 write:a', { recorded: 0, replayed: 1 }],
  ['write:a', 'write:a info:x write:a', { recorded: 1, replayed: 2 }],
  ['debug:select', 'debug:delete', { recorded: 0, replayed: 0 }],
  ['note:n1', 'note:n2', { recorded: 0, replayed: 0 }],
] as const)('%s and %s diverge at %j', ([recorded, replayed, divergence]) => {
  expect(divergenceBesidesLogs(traceOf(recorded), traceOf(replayed))).toEqual(divergence);
});

it.for([
  ['info:x', 'wait:2 info:x', true],
  ['info:x', 'wait:9 info:x', false],
  ['info:x', 'info:xy', false],
  ['info:key=[redacted]', 'info:key=a', true],
  ['info:key=[redacted]', 'info:new', false],
] as const)('the lines %s and %s are the same: %s', ([recorded, replayed, isSame]) => {
  expect(isSameLine(traceOf(recorded), 0, traceOf(`info:new ${replayed}`), 1)).toBe(isSame);
});

it('finds each event in a replay with other log lines', { tags: 'slow' }, () => {
  const recorded = traceOf('write:a info:x info:x info:gone write:b');
  const replayed = traceOf('info:new write:a info:x info:new info:x write:b');
  expect([0, 1, 2, 3, 4].map((event) => eventInReplay(recorded, replayed, event))).toEqual([1, 2, 4, 1, 5]);
});
