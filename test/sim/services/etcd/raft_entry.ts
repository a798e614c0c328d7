import { raftFields } from '../../../../core/api/raft_request.ts';
import { ProtobufWriter } from '../../../../core/base/protobuf.ts';
import type { AnyRequest } from '../../../../sim/services/etcd/workload/any_request.ts';

/**
 * Returns the data of the log entry that a member would propose for a request. Returns null for request kinds
 * that are not copied unchanged into the log. `id` is the proposal id.
 */
export function entryOf({ kind, bytes }: AnyRequest, id: number): Uint8Array | null {
  if (!Object.hasOwn(raftFields, kind)) return null;
  const writer = new ProtobufWriter();
  writer.bytes(raftFields[kind as keyof typeof raftFields].number, bytes);
  writer.message(100, id, (inner, value) => inner.varint(1, value));
  return writer.finish();
}
