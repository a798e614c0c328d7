import { fromText } from '../../core/base/bytes.ts';
import type { KeyValue } from '../../core/store/mvcc/revision.ts';
import type { RecordedCall } from '../../sim/services/etcd/clients/call_history.ts';

/** Returns the first key-value pair of a successful read, or undefined for any other call. */
export function firstRead({ outcome }: RecordedCall): KeyValue | undefined {
  return outcome?.status === 'ok' && outcome.response.kind === 'range'
    ? outcome.response.range.kvs[0]
    : undefined;
}

/** Falsifies a recorded read, so that it returns a value that was never written. */
export function falsifyRead(read: RecordedCall | undefined, value = 'never written'): RecordedCall {
  if (read?.outcome?.status !== 'ok' || read.outcome.response.kind !== 'range')
    throw new Error('nothing was read');
  const { range } = read.outcome.response;
  const kvs = range.kvs.map((pair, i) => (i === 0 ? { ...pair, value: fromText(value) } : pair));
  read.outcome = { status: 'ok', response: { kind: 'range', range: { ...range, kvs } } };
  return read;
}
