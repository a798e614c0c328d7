/** Groups the goroutines of a failed test by the line at which they wait, for its report. */
import { msg, type StructuredMessage } from '../../base/message.ts';
import type { SourceLine, ViolationDetail } from '../../trace/violation.ts';
import type { Goroutine } from '../go_tasks.ts';

type LocalGoroutine = Omit<Goroutine, 'machine'>;

/** By `Goroutine.state`. */
const activities: Readonly<Record<string, StructuredMessage>> = {
  preempted: msg('go/state-preempted', 'stalled'),
  runnable: msg('go/state-runnable', 'ready to run'),
  lock: msg('go/state-lock', 'waiting for a lock'),
  receive: msg('go/state-receive', 'receiving from a channel'),
  send: msg('go/state-send', 'sending to a channel'),
  select: msg('go/state-select', 'waiting in a select'),
  group: msg('go/state-group', 'waiting for a WaitGroup or a Cond'),
  sleep: msg('go/state-sleep', 'sleeping'),
  network: msg('go/state-network', 'waiting for I/O'),
};
const otherActivity = msg('go/state-waiting', 'waiting');

/** Whether a line is in a file of tests. */
export const isInTestFile = ({ file }: SourceLine): boolean => file.endsWith('_test.go');

/** Whether a goroutine runs a test. Package `testing` starts those, so they have no `createdAt`. */
export const runsTest = ({ stack, createdAt }: LocalGoroutine): boolean =>
  createdAt === undefined && stack.some(isInTestFile);

/**
 * Returns one detail for all goroutines with the same state, line and `go` statement. The line is the
 * innermost one in `module`, or else in a dependency. The tests come first, then the stalled goroutines, and
 * then the others: those in `module` before the rest, and the larger groups first.
 */
export function groupGoroutines(goroutines: readonly LocalGoroutine[], module: string): ViolationDetail[] {
  const isOwn = ({ file }: SourceLine): boolean => file.startsWith(`${module}/`);
  const placed = goroutines.map((goroutine) => {
    const { state, stack, createdAt } = goroutine;
    const own = stack.find(isOwn);
    const rank = runsTest(goroutine) ? 0 : state === 'preempted' ? 1 : own === undefined ? 3 : 2;
    return { state, at: own ?? stack[0], createdAt, rank };
  });
  return [...Map.groupBy(placed, (each) => JSON.stringify(each)).values()]
    .sort((a, b) => a[0].rank - b[0].rank || b.length - a.length)
    .map((group) => describeGroup(group.length, group[0]));
}

interface GoroutinePlace {
  readonly state: string;
  /** Undefined if it is not suspended, or only inside the standard library. */
  readonly at: SourceLine | undefined;
  readonly createdAt: SourceLine | undefined;
}

function describeGroup(count: number, { state, at, createdAt }: GoroutinePlace): ViolationDetail {
  const fields = {
    count,
    state,
    activity: activities[state] ?? otherActivity,
    line: at === undefined ? '' : nameOf(at),
    function: at?.function?.replace(/^[^.]*\./, '') ?? '',
    createdAt: createdAt === undefined ? '' : nameOf(createdAt),
  };
  const message =
    at === undefined
      ? msg('go/goroutines-started', '{count} × {activity}, started at {createdAt}', fields)
      : msg('go/goroutines', '{count} × {activity} at {line} in {function}', fields);
  return { ...message, role: 'goroutines' };
}

const nameOf = ({ file, line }: SourceLine): string => `${file.split('/').slice(-2).join('/')}:${line}`;
