/**
 * Keeps a scenario's baselines in this thread, for as long as the files that they have read are unchanged.
 */
import type { BaselineCache } from '../run/scenario/origin.ts';
import { hasSameInputs, type RecordedResult, recordInputs } from '../runtimes/node/cached_run.ts';
import { addInputs, inputsOf } from '../host/inputs.ts';

const ofObjects = new WeakMap<object, { readonly fields: unknown[]; readonly cache: BaselineCache }>();

/** Creates an empty cache. */
export function createBaselineCache(): BaselineCache {
  const entries = new Map<string, RecordedResult<unknown>>();
  return {
    get<Result>(key: string, simulate: () => { result: Result; world: object }, user?: object): Result {
      let entry = entries.get(key);
      if (entry === undefined || !hasSameInputs(entry)) {
        entry = recordInputs(() => {
          const { result, world } = simulate();
          addInputs(inputsOf(world));
          return result;
        });
        entries.set(key, entry);
      }
      if (user !== undefined) addInputs(entry.inputs, inputsOf(user));
      return entry.result as Result;
    },
  };
}

/** Returns the cache of a scenario object, which each call of `run` loads again. Its caller may edit it. */
export function baselineCacheOf(given: object): BaselineCache {
  const fields = Object.entries(given)
    .concat(Object.entries(Object(Reflect.get(given, 'machines'))))
    .flat();
  const known = ofObjects.get(given);
  if (known?.fields.length === fields.length && known.fields.every((each, at) => each === fields[at]))
    return known.cache;
  const cache = createBaselineCache();
  ofObjects.set(given, { fields, cache });
  return cache;
}
