/**
 * The lines that surround a violation in the terminal, in Markdown and in a test's error. Each occurs once:
 *
 *     An entry was committed before a quorum had it on disk.         the headline, if it has one
 *     raft/commit-quorum: n3 treats entry 4 as committed, but ...    the property and the message
 *     Injected bug: respond-before-fsync
 *     2 more violations: raft/durable-state                          the others, folded
 */
import type { RunInfo } from '../trace/run_info.ts';
import { headlineOf, type HeadlineSource } from '../trace/headline.ts';
import type { Violation } from '../trace/violation.ts';
import { plural } from './format.ts';

/** Returns the headline as a line, or no line. `all` are the violations of the run. */
export function headlineLines(violation: HeadlineSource, all: readonly Violation[] = []): string[] {
  const headline = headlineOf(violation, all);
  return headline === undefined ? [] : [headline.message];
}

/** Returns the lines that name a failing run's injected bugs and fault strategies, if it has any. */
export function injectionLines({
  options,
  strategies = [],
}: Pick<RunInfo, 'options' | 'strategies'>): string[] {
  // A known issue of upstream etcd is not injected. A violation that matches it names it.
  const bugs = options.bugs.filter((bug) => !bug.startsWith('etcd-'));
  return [
    ...(bugs.length === 0 ? [] : [`Injected ${bugs.length === 1 ? 'bug' : 'bugs'}: ${bugs.join(', ')}`]),
    ...(strategies.length === 0 ? [] : [`Fault strategies: ${strategies.join(', ')}`]),
  ];
}

/** Returns a line that sums up the violations after the first, if there are any. */
export function furtherViolationLines([, ...others]: readonly Violation[]): string[] {
  const ids = [...new Set(others.map(({ id }) => id))];
  return others.length === 0 ? [] : [`${plural(others.length, 'more violation')}: ${ids.join(', ')}`];
}

/**
 * Returns a line that explains why a shrunk run's violation reads differently from the original's, if it
 * does.
 */
export function shrunkValueLines(original: Violation | undefined, shrunk: Violation): string[] {
  return original === undefined || original.message === shrunk.message
    ? []
    : ['This is the shrunk run, so its values differ from those that were reported first.'];
}
