/**
 * The basic workload: clients get, put, compare-and-swap and delete a few keys. Each key is checked as an
 * independent register.
 */
import type { Workload, WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import type { Script } from '../../sim/world/script.ts';
import { amongAnyCalls } from './any_calls.ts';
import { KeyPicker, Pace, trafficDefaults, type TrafficOptions } from './traffic.ts';
import { checkInput } from '../../sim/base/input.ts';
import { registersSchema } from './options.ts';

/** Options of `registers`. `mixedRegisters` has typical values. */
export interface RegistersOptions extends Partial<TrafficOptions> {
  /** The number of keys. */
  readonly keys: number;
  /** The mean time between a client's operations. */
  readonly pauseMeanMs: number;
  /** The relative weight of gets. */
  readonly get: number;
  /** The relative weight of puts. */
  readonly put: number;
  /** The relative weight of compare-and-swap txns. */
  readonly compareAndSwap: number;
  /** The relative weight of deletes. */
  readonly delete: number;
}

/** Options for `registers`: 5 keys, with 40% gets, 35% puts, 20% compare-and-swaps and 5% deletes. */
export const mixedRegisters: RegistersOptions = {
  keys: 5,
  pauseMeanMs: 60,
  get: 40,
  put: 35,
  compareAndSwap: 20,
  delete: 5,
  anyCallsPer100: 25,
};

/**
 * Returns a workload that gets, puts, compare-and-swaps and deletes a few keys. Every written value is
 * unique, so a read identifies the write that it saw. A swap expects the value that its client last saw, so
 * some swaps succeed and some fail.
 *
 * @example
 * import { scenario } from 'detcd';
 * import { mixedRegisters, registers } from 'detcd/etcd';
 *
 * export default scenario({ clients: 4, workload: registers({ ...mixedRegisters, keys: 2 }) });
 */
export function registers(options: RegistersOptions): Workload {
  checkInput(registersSchema, options, 'registers()');
  return amongAnyCalls({ ...trafficDefaults, ...options }, (client) => registerClient(client, options));
}

function* registerClient(client: WorkloadClient, options: RegistersOptions): Script {
  const { random } = client;
  const { keyChoice, ...pacing } = { ...trafficDefaults, ...options };
  const picker = new KeyPicker(keyChoice);
  const pace = new Pace(client, pacing);
  const seen = new Map<string, string | null>();
  const weights = options.get + options.put + options.compareAndSwap + options.delete;
  for (let written = 1; ; written++) {
    yield* pace.next();
    const key = `key${picker.pick(random, options.keys)}`;
    const value = `c${client.number}.${written}`;
    const draw = random.below(weights);
    if (draw < options.get) {
      const got = yield* client.get(key);
      if (got.status === 'ok') seen.set(key, got.value);
    } else if (draw < options.get + options.put) {
      const put = yield* client.put(key, value);
      if (put.status === 'ok') seen.set(key, value);
    } else if (draw < options.get + options.put + options.compareAndSwap) {
      const swapped = yield* client.compareAndSwap(key, seen.get(key) ?? null, value);
      if (swapped.status === 'ok' && swapped.value) seen.set(key, value);
      else seen.delete(key);
    } else {
      yield* client.delete(key);
      seen.delete(key);
    }
  }
}
