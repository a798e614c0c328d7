/**
 * Operations on single keys. Each key is checked separately as a register, by value, so revisions are not
 * required.
 */
import type { Operation } from './operation.ts';

/** A single-key request to etcd's key-value store. Keys and values are strings. */
export type KvInput =
  | { readonly kind: 'get'; readonly key: string }
  | { readonly kind: 'put'; readonly key: string; readonly value: string }
  | { readonly kind: 'delete'; readonly key: string }
  | {
      readonly kind: 'compareAndSwap';
      readonly key: string;
      readonly expected: Expected;
      readonly value: string;
    };

/**
 * The operand of a compare-and-swap's comparison: the value (null: the key is absent) or the mod revision (0:
 * absent).
 */
export type Expected = { readonly value: string | null } | { readonly modRevision: number };

/**
 * The response that a client received. `revision` comes from the response header. For a successful write it
 * is that write's own revision. Revisions may be missing (other systems, old logs).
 */
export type KvOutput =
  | {
      readonly kind: 'get';
      /** The value that was read, or null if the key is absent. */
      readonly value: string | null;
      readonly modRevision?: number;
      readonly version?: number;
      readonly revision?: number;
    }
  | { readonly kind: 'put'; readonly revision?: number }
  | { readonly kind: 'delete'; readonly deleted: number; readonly revision?: number }
  | { readonly kind: 'compareAndSwap'; readonly succeeded: boolean; readonly revision?: number };

export type KvOperation = Operation<KvInput, KvOutput>;
