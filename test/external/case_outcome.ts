/** Decides whether a case works, for both compatibility tables. */
import { join } from 'node:path';
import { replay, run, type Scenario } from 'detcd';
import { root } from '../../tools/setup.ts';
import type { Result } from './compatibility/document.ts';

export const print = (line: string) => process.stdout.write(`${line}\n`);

/** Runs and replays a scenario. A failing run is saved in runs/compatibility, under `name`. */
export function outcomeOf(name: string, scenario: Scenario): Result {
  const first = run(scenario);
  if (!first.passed) {
    const { violations, checks } = first;
    first.save(join(root, 'runs/compatibility', name));
    for (const { message } of violations.flatMap((violation) => [violation, ...violation.details]))
      print(`  ${message}`);
    const cause = violations.find(({ scope }) => scope !== 'workload') ?? violations[0];
    return {
      outcome: 'fails',
      reason: (cause ?? checks.find(({ status }) => status === 'unknown')?.detail)?.message,
    };
  }
  const { differences } = replay(first);
  for (const line of differences) print(`  ${line}`);
  if (differences.length > 0) return { outcome: 'fails', reason: 'the replay differs from the run' };
  return { outcome: 'works' };
}
