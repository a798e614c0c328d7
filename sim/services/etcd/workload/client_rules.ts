/** Checks the arguments that a user's workload passes to an etcd client, for users without a type checker. */
import * as z from 'zod';
import { compare, deleteRangeRequest, putRequest, rangeRequest } from '../../../../core/api/kv.ts';
import type { AnySchema, ValueType } from '../../../../core/api/schema.ts';
import { describeValue, findProblem } from '../../../base/input.ts';
import { aTimeout } from '../../../faults/fields.ts';
import type { CallRules } from '../../../world/script.ts';

/** For each client method, how many of its leading arguments are checked to be strings (keys or values). */
const keysAndValues: Readonly<Record<string, number>> = { get: 1, delete: 1, put: 2, compareAndSwap: 1 };

const aText = z.string();
const anId = z.bigint('a bigint, such as 5n');
// Not `z.int`: a workload may send out-of-range numbers on purpose.
const aNumber = z.number();

function valueSchema(type: ValueType): z.ZodType {
  switch (type.kind) {
    case 'bool':
      return z.boolean();
    case 'int64':
    case 'uint64':
    case 'uint32':
      return aNumber;
    case 'int64Id':
    case 'uint64Id':
      return anId;
    case 'bytes':
    case 'string':
      return aText;
    case 'enum':
      return z.union([z.enum(type.names), aNumber]);
    case 'message':
      return requestSchema(type.schema());
  }
}

/** Derives a schema from a protobuf message, without the fields that a method takes as arguments. */
function requestSchema({ fields }: Pick<AnySchema, 'fields'>, ...omitted: string[]): z.ZodObject {
  const entries = fields
    .filter(({ name }) => !omitted.includes(name))
    .map(({ name, type, repeated, presence }) => {
      const schema = repeated ? z.array(valueSchema(type)) : valueSchema(type);
      return [name, presence === 'required' ? schema : schema.optional()] as const;
    });
  return z.strictObject(Object.fromEntries(entries));
}

const txnSchema: z.ZodType = z.lazy(() => {
  const operations = z.array(
    z.discriminatedUnion('kind', [
      z.strictObject({ kind: z.literal('range'), range: requestSchema(rangeRequest) }),
      z.strictObject({ kind: z.literal('put'), put: requestSchema(putRequest) }),
      z.strictObject({ kind: z.literal('delete_range'), delete_range: requestSchema(deleteRangeRequest) }),
      z.strictObject({ kind: z.literal('txn'), txn: txnSchema }),
    ]),
  );
  return z.strictObject({
    compare: z.array(requestSchema(compare)),
    success: operations,
    failure: operations,
  });
});

const watchSchema = z
  .strictObject({
    range_end: aText,
    start_revision: aNumber,
    filters: z.array(z.union([z.enum(['NOPUT', 'NODELETE']), aNumber])),
    progress_notify: z.boolean(),
    created_notify: z.boolean(),
    prev_kv: z.boolean(),
    fragment: z.boolean(),
  })
  .partial()
  .extend({ key: aText });

const callOptions = z.strictObject({ endpoint: aNumber, timeoutMs: aTimeout }).partial();
const optionsOf = (request: Pick<AnySchema, 'fields'>): z.ZodType =>
  requestSchema(request, 'key', 'value').extend(callOptions.shape).optional();

/**
 * The schemas of each client method's arguments, by position. Null means that the argument has no schema
 * here.
 */
const argumentSchemas: Readonly<Record<string, readonly (z.ZodType | null)[]>> = {
  // `call` sends any request as it is, even a malformed one.
  'etcd.call': [null, callOptions.optional()],
  'etcd.get': [null, optionsOf(rangeRequest)],
  'etcd.put': [null, null, optionsOf(putRequest)],
  'etcd.delete': [null, optionsOf(deleteRangeRequest)],
  'etcd.range': [requestSchema(rangeRequest), callOptions.optional()],
  'etcd.txn': [txnSchema, callOptions.optional()],
  'etcd.compact': [aNumber, z.boolean().optional()],
  'etcd.defragment': [aNumber, callOptions.omit({ endpoint: true }).optional()],
  'etcd.leaseGrant': [aNumber, anId.optional()],
  'etcd.leaseRevoke': [anId],
  'etcd.leaseKeepAlive': [anId],
  'etcd.leaseTimeToLive': [anId, z.boolean().optional()],
  'etcd.keepAlive': [anId, aNumber],
  'etcd.watch': [watchSchema],
};

/** The argument checks for a workload's client. */
export const clientRules: CallRules = {
  nested: ['etcd'],
  checkArguments(call, args) {
    for (let at = 0; at < (keysAndValues[call.replace('etcd.', '')] ?? 0); at++) {
      if (typeof args[at] !== 'string') return `expected text, found ${describeValue(args[at])}`;
    }
    for (const [at, schema] of argumentSchemas[call]?.entries() ?? []) {
      const problem = schema && findProblem(schema, args[at]);
      if (problem !== null) return problem.message;
    }
    // Methods such as `client.get` take no options. Report an extra argument instead of silently ignoring it.
    const count = call === 'compareAndSwap' ? 3 : (keysAndValues[call] ?? Infinity);
    return args[count] === undefined
      ? null
      : `expected no options, found ${describeValue(args[count])}: use the methods of client.etcd`;
  },
};
