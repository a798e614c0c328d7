/** Writes the command line that makes the same fork as the viewer. */
import type { FaultAction } from '../../sim/faults/schedule.ts';
import type { ForkContinuation } from '../../sim/trace/fork.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';

/** Returns the name under which the viewer saves a run's trace. */
export const traceFileName = ({ scenario, seed, digest }: RunInfo): string =>
  `${scenario}-${seed}-${digest.slice(0, 8)}.detcd`;

const quote = (word: string): string =>
  /^[\w.,:/=@-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;

/**
 * Returns the command for a fork of `parent`. If the parent `isOfScenario`, its scenario and seed determine
 * it. Otherwise the command reads the parent's saved trace.
 */
export function forkCommand(
  parent: RunInfo,
  isOfScenario: boolean,
  {
    atNs,
    actions,
    rest,
  }: { readonly atNs: number; readonly actions: readonly FaultAction[]; readonly rest: ForkContinuation },
): string {
  const { bugs } = parent.options;
  const run = isOfScenario
    ? [parent.scenario, '--seed', parent.seed, ...(bugs.length > 0 ? ['--bug', bugs.join()] : [])]
    : [traceFileName(parent)];
  const injections = actions.flatMap((action) => ['--inject', JSON.stringify(action)]);
  return ['npx', 'detcd', 'replay', ...run, '--at', `${atNs}ns`, ...injections, '--rest', rest]
    .map(quote)
    .join(' ');
}
