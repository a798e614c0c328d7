/**
 * Formats a value of a paused program on one line. Unlike `util.inspect`, it calls none of the program's
 * getters, proxy traps or custom formatters, any of which could change the run.
 */
import { isUtf8 } from 'node:buffer';
import { EventEmitter } from 'node:events';
import { inspect, types } from 'node:util';

const depthMax = 5;

/** Formats a value in about `room` characters. */
export function formatValue(value: unknown, room: number, parents: readonly object[] = []): string {
  if (types.isProxy(value)) return '[Proxy]';
  if (typeof value === 'function') return `[Function ${String(fieldOf(value, 'name'))}]`;
  if (typeof value !== 'object' || value === null)
    return inspect(value, { maxStringLength: Math.max(room, 80), breakLength: Infinity });
  if (parents.includes(value)) return '[Circular]';
  if (types.isDate(value) || types.isRegExp(value) || types.isPromise(value))
    return inspect(value, { depth: 0, customInspect: false, breakLength: Infinity });
  if (value instanceof URL || value instanceof URLSearchParams) return `${classOf(value)} '${String(value)}'`;
  if (Buffer.isBuffer(value))
    return isUtf8(value)
      ? `Buffer ${formatValue(value.toString(), room)}`
      : `Buffer(${value.length}) 0x${value.toString('hex', 0, room / 2)}`;
  // Reading an iterator would consume it, and `{}` would suggest that it is empty.
  const tag = fieldOf(Object.getPrototypeOf(value), Symbol.toStringTag);
  if (typeof tag === 'string' && tag.includes('Iterator')) return `[${tag}]`;
  if (types.isGeneratorObject(value)) return '[Generator]';
  // Every request refers to a socket and a server, whose fields would crowd out its own.
  if (parents.length >= (value instanceof EventEmitter ? 1 : depthMax)) return `[${classOf(value)}]`;
  return formatObject(value, room, [...parents, value]);
}

function formatObject(value: object, room: number, parents: readonly object[]): string {
  const parts: string[] = [];
  const format = (item: unknown): string => formatValue(item, room, parents);
  for (const part of partsOf(value, format)) {
    parts.push(room > 0 ? part : '...');
    if (room <= 0) break;
    room -= part.length + ', '.length;
  }
  const name = classOf(value);
  const prefix = name === 'Object' || name === 'Array' ? '' : `${name} `;
  const body = parts.length === 0 ? '' : ` ${parts.join(', ')} `;
  return isList(value) ? `${prefix}[${body}]` : `${prefix}{${body}}`;
}

function* partsOf(value: object, format: (item: unknown) => string): Generator<string> {
  if (types.isMap(value))
    for (const [key, item] of Map.prototype.entries.call(value)) yield `${format(key)} => ${format(item)}`;
  if (types.isSet(value)) for (const item of Set.prototype.values.call(value)) yield format(item);
  if (value instanceof DOMException) yield `name: ${format(value.name)}, message: ${format(value.message)}`;
  for (const key of keysOf(value)) {
    const field = Object.getOwnPropertyDescriptor(value, key);
    if (field === undefined || (value instanceof EventEmitter && isInternal(key))) continue;
    const text = 'value' in field ? format(field.value) : '[Getter]';
    if (isList(value) && /^\d+$/.test(key)) yield text;
    else yield `${/^[\w$]+$/.test(key) ? key : inspect(key)}: ${text}`;
  }
}

function isList(value: object): boolean {
  return Array.isArray(value) || types.isTypedArray(value);
}

function* keysOf(value: object): Generator<string> {
  // Listing all keys of a large array would take seconds, and only the first few are shown.
  let count = 0;
  if (isList(value)) for (; Object.hasOwn(value, count); count++) yield String(count);
  const hidden = types.isNativeError(value) ? ['message', 'cause', 'errors'] : [];
  yield* new Set([...hidden, ...Object.keys(value).slice(count)]);
}

/** Whether a field is the bookkeeping of Node's emitters, streams or HTTP messages. */
function isInternal(key: string): boolean {
  return /^(?:_events|_maxListeners|_(?:read|writ)ableState|httpVersion|raw(?:Headers|Trailers))/.test(key);
}

function classOf(value: object): string {
  const name = fieldOf(fieldOf(Object.getPrototypeOf(value), 'constructor'), 'name');
  return typeof name === 'string' && name !== '' ? name : 'Object';
}

function fieldOf(holder: unknown, name: PropertyKey): unknown {
  return types.isProxy(holder) ? undefined : Object.getOwnPropertyDescriptor(Object(holder), name)?.value;
}
