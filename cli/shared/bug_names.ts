/**
 * Resolves the names of etcd's injectable bugs. A name is an id or a code, as `detcd etcd bugs` lists them.
 */
import type { InjectedBug } from '../../scenarios/bugs/injected_bug.ts';
import { injectedBugs, missingBugs } from '../../scenarios/bugs/registry.ts';
import { hintFor } from '../../sim/base/near_name.ts';
import { UsageError } from '../../sim/base/usage_error.ts';

/** Returns the bugs with this id or code. Throws a UsageError that starts with `source` if there is none. */
export function bugsNamed(name: string, source: string): readonly [InjectedBug, ...InjectedBug[]] {
  const wanted = name.toUpperCase();
  const [first, ...others] = injectedBugs.filter(({ id, code }) => id === name || code === wanted);
  if (first !== undefined) return [first, ...others];
  const missing = missingBugs.find(({ code }) => code === wanted);
  if (missing !== undefined) throw new UsageError(`${source}: ${name} cannot be injected: ${missing.why}`);
  const ids = injectedBugs.map(({ id }) => id);
  throw new UsageError(
    `${source}: there is no injectable bug "${name}". ${hintFor(name, ids, '`detcd etcd bugs` lists them.')}`,
  );
}

/** Like `bugsNamed`, but also throws if the code stands for several bugs. */
export function bugNamed(name: string, source: string): InjectedBug {
  const found = bugsNamed(name, source);
  if (found.length === 1) return found[0];
  const ids = found.map(({ id }) => id);
  throw new UsageError(`${source}: ${name} matches several bugs. Name one of ${ids.join(', ')}.`);
}
