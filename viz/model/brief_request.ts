/** Words etcd's requests for the stage, which has room for about twenty characters. */
import { formatCount, t } from './text.ts';

/** The fields of a request's JSON (`requestJson` in sim/services/etcd) that its wording depends on. */
interface RequestFields {
  readonly kind?: unknown;
  readonly key?: unknown;
  readonly value?: unknown;
  readonly rangeEnd?: unknown;
  readonly revision?: unknown;
  readonly compares?: unknown;
  readonly success?: unknown;
  readonly failure?: unknown;
}

/** A longer value is replaced by its size. */
const valueLengthMax = 24;

/**
 * Describes a request by its fields, such as "get x", "delete jobs/*" or "put lock if absent". Returns
 * undefined if the operation's own label is as good.
 */
export function briefRequest(request: RequestFields): string | undefined {
  const { kind, key, value, rangeEnd, revision } = request;
  if (kind === 'txn') return briefTransaction(request);
  if (typeof key !== 'string') return undefined;
  if (typeof value === 'string' && value.length > valueLengthMax)
    return `put ${key} (${formatCount(value.length)} B)`;
  const isPrefix = rangeEnd === key.slice(0, -1) + String.fromCharCode(key.charCodeAt(key.length - 1) + 1);
  if (rangeEnd !== undefined && !isPrefix) return undefined;
  const keys = isPrefix ? `${key}*` : key;
  if (kind === 'deleteRange') return `delete ${keys}`;
  return kind === 'range' && revision === undefined ? `get ${keys}` : undefined;
}

function briefTransaction(request: RequestFields): string {
  const [compares, success, failure] = [request.compares, request.success, request.failure].map(listOf) as [
    Fields[],
    Fields[],
    Fields[],
  ];
  const [[compare], [first]] = [compares, success];
  const isIfAbsent =
    compare?.['target'] === 'create' && compare['result'] === 'equal' && compare['operand'] === 0;
  if (compares.length === 1 && isIfAbsent && first?.['kind'] === 'put' && first['key'] === compare['key'])
    return t`put ${String(first['key'])} if absent`;
  const verbs: Readonly<Record<string, string>> = { put: 'put', range: 'get', deleteRange: 'delete' };
  const parts = success.map(({ kind, key }) => `${verbs[String(kind)] ?? 'txn'} ${String(key)}`);
  const isSimple = compares.length === 0 && success.every(({ key, rangeEnd }) => key && !rangeEnd);
  return isSimple && parts.length > 0 && parts.length <= 2
    ? `txn: ${parts.join(', ')}`
    : t`txn: ${success.length + failure.length} operations`;
}

type Fields = Readonly<Record<string, unknown>>;

/** Returns the objects of a list. A trace may come from an untrusted file. */
function listOf(value: unknown): Fields[] {
  return Array.isArray(value) ? value.filter((each): each is Fields => each instanceof Object) : [];
}
