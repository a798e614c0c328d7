/** Encodes and decodes the Raft types by themselves, which the product only does inside other messages. */
import { ProtobufReader, type ProtobufWriter } from '../../../core/base/protobuf.ts';
import type { ConfState, HardState, Snapshot } from '../../../core/raft/entry.ts';
import {
  encodeWith,
  readConfState,
  readSnapshot,
  writeConfState,
  writeSnapshot,
} from '../../../core/raft/wire.ts';

function writeHardState(writer: ProtobufWriter, state: HardState): void {
  writer.varint(1, state.term);
  writer.varint(2, state.vote);
  writer.varint(3, state.commit);
}

export function encodeHardState(state: HardState): Uint8Array {
  return encodeWith(writeHardState, state);
}

export function encodeConfState(state: ConfState): Uint8Array {
  return encodeWith((writer, value: ConfState) => writeConfState(writer, value), state);
}

export function decodeConfState(bytes: Uint8Array): ConfState {
  return readConfState(new ProtobufReader(bytes));
}

export function encodeSnapshot(snapshot: Snapshot): Uint8Array {
  return encodeWith((writer, value: Snapshot) => writeSnapshot(writer, value), snapshot);
}

export function decodeSnapshot(bytes: Uint8Array): Snapshot {
  return readSnapshot(new ProtobufReader(bytes));
}
