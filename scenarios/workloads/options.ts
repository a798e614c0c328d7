/**
 * The schemas of the public workloads' options. A factory checks its options once, when it is called, and
 * throws a UsageError that names the invalid field.
 */
import * as z from 'zod';
import { plainFunction, typeBy, wholeNumber } from '../../sim/base/input.ts';
import { aDuration } from '../../sim/faults/fields.ts';

const aCount = wholeNumber(0);
const atLeastOne = wholeNumber(1);
const aPercentage = wholeNumber(0, 100);

function weightsOf(...choices: string[]): z.ZodType {
  return z.strictObject(Object.fromEntries(choices.map((choice) => [choice, aCount.optional()])));
}

const trafficSchema = z.strictObject({
  loop: z.enum(['closed', 'open']),
  pauseMeanMs: aDuration,
  waitingMax: aCount,
  keyChoice: z.discriminatedUnion('kind', [
    z.strictObject({ kind: z.enum(['uniform', 'zipfian']) }),
    z.strictObject({ kind: z.literal('hotSpot'), hotKeys: atLeastOne, hotPercent: aPercentage }),
  ]),
  anyCallsPer100: aPercentage,
});

export const registersSchema = trafficSchema.partial().extend({
  keys: atLeastOne,
  pauseMeanMs: aDuration,
  get: aCount,
  put: aCount,
  compareAndSwap: aCount,
  delete: aCount,
});

export const steadyWritesSchema = z
  .strictObject({
    intervalMs: atLeastOne,
    timeoutMs: atLeastOne,
    valueBytes: wholeNumber(0, 100_000_000),
    pinned: z.boolean(),
  })
  .partial();

export const etcdTrafficSchema = trafficSchema
  .extend({ keys: atLeastOne, txnOperations: aCount, leaseTtlSeconds: aCount, onOutcome: plainFunction })
  .partial()
  .extend({
    mix: weightsOf(
      'get',
      'list',
      'listKeysOnly',
      'staleGet',
      'staleList',
      'put',
      'delete',
      'multiOpTxn',
      'putWithLease',
      'leaseRevoke',
      'compareAndSet',
    ),
  });

export const kubernetesSchema = trafficSchema
  .extend({ objects: atLeastOne, writesPercent: aPercentage, pageSize: aCount, watchMeanMs: aDuration })
  .partial()
  .extend({
    mix: z.strictObject({
      reads: weightsOf('get', 'getStale', 'getRev', 'listStale', 'listAndWatch'),
      writes: weightsOf('update', 'delete', 'create'),
    }),
  });

export const multiKeySchema = trafficSchema
  .extend({
    mix: weightsOf('write', 'read', 'list', 'exchange', 'nested'),
    groups: atLeastOne,
    keysPerGroup: atLeastOne,
  })
  .partial();

export const v2TrafficSchema = z.strictObject({
  members: atLeastOne,
  pauseMeanMs: aDuration,
  ttlPer100: aPercentage,
  mix: weightsOf(
    'get',
    'set',
    'create',
    'createInOrder',
    'refresh',
    'update',
    'compareAndSwap',
    'compareAndDelete',
    'delete',
  ).optional(),
  keys: z.array(z.string()).min(1).optional(),
});

export const v2WatcherSchema = z.strictObject({
  members: atLeastOne,
  key: z.string(),
  recursive: z.boolean(),
  stream: z.boolean(),
  pauseMsMax: aDuration,
  absencesPer1000: wholeNumber(0, 1000),
  absenceMs: aDuration,
});

export const watchReadersSchema = z
  .strictObject({
    offsetMax: aCount,
    watchMeanMs: aDuration,
    watches: aCount,
    stays: z.boolean(),
    triesNegativeRevision: z.boolean(),
    joining: aCount,
  })
  .partial()
  .extend({ key: z.string(), range_end: z.string() });

export const compactorSchema = z.strictObject({ intervalMs: aDuration, beyond: z.int() }).partial();

const aWorkload = typeBy((value) => typeof value === 'function', 'a workload');

export const rolesSchema = z.object({
  roles: z.array(z.strictObject({ clients: aCount, workload: aWorkload })),
  rest: aWorkload,
});
