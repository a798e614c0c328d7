/**
 * Tells a mistake in a property from a violation. A TypeError in `check` may be either: a misspelt field, or
 * a record that a fault has lost. The baseline decides, run once more with the user's properties:
 *
 *     in the run            in the baseline                 result
 *     a programming error   the same one, and no crash      a usage error, so nothing is shrunk or stored
 *     a programming error   anything else                   a violation
 *     a failed assertion    not run                         a violation
 *
 * Only a property's last call counts, because `eventually` may throw until its data exists.
 */
import { UsageError } from '../../base/usage_error.ts';
import type { RunInfo } from '../../trace/run_info.ts';
import { withoutGuard } from '../../world/guard.ts';
import type { ProgrammingError } from '../properties/findings.ts';
import type { CompleteScenario } from '../scenario/scenario.ts';
import type { RunParameters } from '../scenario/service.ts';
import type { World } from '../world/world.ts';
import { baselineInputsOf, cachedRun } from './works_without_faults.ts';
import { serviceOverridesOf } from '../../trace/service_overrides.ts';

type RunInputs = RunParameters & { readonly scenario: CompleteScenario };

/** A run that has been checked. */
interface CheckedRun {
  readonly world: World;
  readonly info: RunInfo;
}

/** The programming errors that the properties of each run threw in their last calls, by property id. */
const lastErrors = new WeakMap<World, Map<string, ProgrammingError>>();

/** Records the programming error of a property's latest call, or that it had none. */
export function notePropertyCall(world: World, id: string, error: ProgrammingError | undefined): void {
  if (error === undefined) lastErrors.get(world)?.delete(id);
  else lastErrors.getOrInsertComputed(world, () => new Map()).set(id, error);
}

/**
 * Throws UsageError if a run's first violation is a programming error that its property also throws without
 * faults. `simulate` runs and checks another request. A thread calls it once for each version of the code.
 */
export function rejectBrokenProperty(
  request: RunInputs,
  { world, info }: CheckedRun,
  simulate: (request: RunInputs) => CheckedRun,
): void {
  const [first] = info.verdict.violations;
  const error = first?.scope === 'scenario' ? lastErrors.get(world)?.get(first.id) : undefined;
  if (first === undefined || error === undefined) return;
  const { scenario, imported, knownFailures } = request;
  const key = JSON.stringify(['properties', serviceOverridesOf(request), imported?.length, knownFailures]);
  const withoutFaults = withoutGuard(() =>
    cachedRun(scenario, key, () => {
      const baseline = simulate({ scenario, ...baselineInputsOf(request) });
      return { result: errorsWithoutFaults(baseline), world: baseline.world };
    }),
  );
  const other = withoutFaults.get(first.id);
  if (other === undefined || identityOf(other) !== identityOf(error)) return;
  const place = error.location === undefined ? '' : `${error.location.file}:${error.location.line}: `;
  throw new UsageError(
    `${place}${first.id} throws ${other.name}: ${other.message}. It does so without faults too, so the mistake is in the property. Fix it, or assert that the data exists before you read it.`,
  );
}

/** Returns the errors that have violated properties, unless they may follow from a failed program. */
function errorsWithoutFaults({ world, info }: CheckedRun): ReadonlyMap<string, ProgrammingError> {
  const { violations } = info.verdict;
  if (world.hasHadFault || violations.some(({ scope }) => scope !== 'scenario')) return new Map();
  return new Map(
    [...(lastErrors.get(world) ?? [])].filter(([id]) => violations.some((each) => each.id === id)),
  );
}

/** The message is left out, because it may quote the data of a run. */
function identityOf({ name, location }: ProgrammingError): string {
  return `${name} ${location?.file}:${location?.line}`;
}
