/**
 * Redis's protocol, RESP2 and RESP3: reading values, describing them, and pairing replies with commands.
 *
 * A server replies to commands in order. The exception is publish/subscribe: a published message answers no
 * command, and `SUBSCRIBE a b` is confirmed once for each channel.
 *
 * The input is whatever a program wrote, with one byte per character. Reading stops where it is malformed.
 */
import { type ByteString, toText } from '../../core/base/bytes.ts';
import { isText } from './action.ts';

/** An error reply, such as `WRONGTYPE Operation against a key holding the wrong kind of value`. */
export interface RespError {
  readonly error: string;
}

/** A value. A string holds bytes, and a map is the list of its keys and values. */
export type RespValue = string | number | null | RespError | readonly RespValue[];

/** A value at the top level of a connection. */
export interface RespFrame {
  readonly value: RespValue;
  /** The offset after its last byte. */
  readonly end: number;
  /** Whether RESP3 marks it as sent of the server's own accord. */
  readonly isPush?: boolean;
}

const depthMax = 16;
const lineEndBytes = 2;

/** Returns whether a value is an array, a set or a map. */
export const isRespList = (value: RespValue | undefined): value is readonly RespValue[] =>
  Array.isArray(value);

/** Returns whether a value is an error reply. */
export const isRespError = (value: RespValue): value is RespError =>
  typeof value === 'object' && value !== null && !isRespList(value);

/** Reads the value at `at`. Returns undefined if it is incomplete or malformed. */
export function readResp(bytes: string, at: number, depth = 0): RespFrame | undefined {
  const lineEnd = bytes.indexOf('\r\n', at);
  if (lineEnd < 0 || depth > depthMax) return undefined;
  const [type, line] = [bytes.charAt(at), bytes.slice(at + 1, lineEnd)];
  let end = lineEnd + lineEndBytes;
  if (type === '_' || (line === '-1' && '$*'.includes(type))) return { value: null, end };
  if (type === '-') return { value: { error: line }, end };
  if (type === ':') return { value: Number.isSafeInteger(Number(line)) ? Number(line) : line, end };
  if ('$=!'.includes(type)) {
    const next = end + Number(line) + lineEndBytes;
    if (!(next > end && next <= bytes.length)) return undefined;
    const text = bytes.slice(end, next - lineEndBytes);
    return { value: type === '!' ? { error: text } : text, end: next };
  }
  if ('+,#('.includes(type)) return { value: line, end };
  // A client may also send a command as a plain line of words.
  if (!'*%~>'.includes(type)) return { value: `${type}${line}`.split(' '), end };
  const items: RespValue[] = [];
  while (items.length < Number(line) * (type === '%' ? 2 : 1)) {
    const item = readResp(bytes, end, depth + 1);
    if (item === undefined) return undefined;
    items.push(item.value);
    end = item.end;
  }
  return { value: items, end, isPush: type === '>' };
}

/** Returns a value as one line of text. */
export function describeResp(value: RespValue): string {
  if (value === null) return '(nil)';
  if (typeof value === 'number') return String(value);
  if (isRespList(value)) return value.length === 0 ? '(empty)' : value.map(describeResp).join(' ');
  const bytes = isRespError(value) ? value.error : value;
  const text = toText(bytes as ByteString);
  return isText(bytes) && !text.includes('\ufffd') ? text : `(${bytes.length} bytes)`;
}

/** Returns the first word of a command or of a published message, in lower case. */
export function verbOf(value: RespValue): string {
  const first = isRespList(value) ? value[0] : undefined;
  return typeof first === 'string' ? first.toLowerCase() : '';
}

const scriptLengthMax = 60;
const hashLengthShown = 8;

/** Returns a command as one line of text. A script is shortened, so that its keys and arguments are in view. */
export function describeCommand(command: RespValue): string {
  const [name = null, script, ...rest] = isRespList(command) ? command : [];
  const verb = verbOf(command);
  if (typeof script !== 'string') return describeResp(command);
  if (verb.startsWith('evalsha')) return describeResp([name, script.slice(0, hashLengthShown), ...rest]);
  if (verb.startsWith('eval') && script.length > scriptLengthMax)
    return describeResp([name, `(a script of ${script.length} bytes)`, ...rest]);
  return describeResp(command);
}

const subscriptionVerb = /^[ps]?(?:un)?subscribe$/;
const messageVerb = /^[ps]?message$/;

/** Finds the command that each reply on one connection answers. `Tag` is what the caller knows a command by. */
export class RespPairing<Tag> {
  private readonly commands: { readonly verb: string; readonly tag: Tag }[] = [];
  private answered = 0;
  /** RESP2 has no push type. Only on a subscribed connection is `message a b` a published message. */
  private isSubscribed = false;

  /** Adds the next command that the client sent. */
  add(command: RespValue, tag: Tag): void {
    this.commands.push({ verb: verbOf(command), tag });
  }

  /** Returns the tag of the command that the next frame from the server answers, if it answers one. */
  take({ value, isPush = false }: RespFrame): Tag | undefined {
    const [command, verb] = [this.commands[this.answered], verbOf(value)];
    const confirms = subscriptionVerb.test(verb) && (this.isSubscribed || verb === command?.verb);
    const isOwn = isPush || confirms || (this.isSubscribed && messageVerb.test(verb));
    if (confirms && !isPush && isRespList(value)) this.isSubscribed = value[2] !== 0;
    if (command === undefined || (isOwn && verb !== command.verb)) return undefined;
    if (++this.answered === this.commands.length) this.answered = this.commands.length = 0;
    return command.tag;
  }

  /** Returns the tags of the commands that have no reply yet, and forgets those commands. */
  takePending(): Tag[] {
    return this.commands.splice(this.answered).map(({ tag }) => tag);
  }
}
