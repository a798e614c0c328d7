import { type ByteString, fromExactText, fromText, toExactText, toText } from '../base/bytes.ts';

/** Encodes a string as a UTF-8 key or value. */
export const bytes: (text: string) => ByteString = fromText;
/** Decodes a UTF-8 key or value. */
export const text: (value: ByteString) => string = toText;

/** The `range_end` that means unbounded. */
export const endOfKeys = '\0' as ByteString;

/** The `range_end` for a prefix: the lowest key greater than every key with that prefix. */
export function prefixEnd(prefix: ByteString): ByteString {
  for (let length = prefix.length; length > 0; length--) {
    const last = prefix.charCodeAt(length - 1);
    if (last !== 0xff) return (prefix.slice(0, length - 1) + String.fromCharCode(last + 1)) as ByteString;
  }
  return endOfKeys;
}

/**
 * The range of all keys that begin with `prefix`, as requests and watches take it; an empty prefix means all
 * keys.
 */
export function prefixRange(prefix: ByteString): {
  readonly key: ByteString;
  readonly range_end: ByteString;
} {
  return { key: prefix.length === 0 ? endOfKeys : prefix, range_end: prefixEnd(prefix) };
}

/** Returns the range of all keys that begin with `prefix`, as text. An empty prefix means all keys. */
export function textPrefixRange(prefix: string): {
  readonly key: ByteString;
  readonly range_end: ByteString;
} {
  // etcd orders keys by their bytes, so the end follows from the last byte, not from the last character.
  const { key, range_end } = prefixRange(fromExactText(prefix));
  return { key: toExactText(key) as ByteString, range_end: toExactText(range_end) as ByteString };
}
