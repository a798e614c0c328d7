/**
 * Redis's protocol, RESP2 and RESP3 (https://redis.io/docs/latest/develop/reference/protocol-spec). A value
 * is a line that starts with its type. A bulk string's bytes, or an aggregate's elements, follow that line.
 * RESP3's attributes and streamed types are not supported.
 *
 * A server replies to commands in order. The exception is publish/subscribe: a published message answers no
 * command, and `SUBSCRIBE a b` is confirmed once for each channel.
 */
import { fromBytes } from '../../core/base/bytes.ts';
import { Decoder, type Reading } from './decoder.ts';

/** An error reply, such as `WRONGTYPE Operation against a key holding the wrong kind of value`. */
export interface RespError {
  readonly error: string;
}

/** A value. A string holds bytes, and a map is the list of its keys and values. */
export type RespValue = string | number | null | RespError | readonly RespValue[];

/** A value at the top level of a connection, from the offset `start` up to `end`. */
export interface RespFrame {
  readonly value: RespValue;
  /** Whether RESP3 marks it as sent of the server's own accord. */
  readonly isPush: boolean;
  readonly start: number;
  readonly end: number;
}

const depthMax = 16;
/** Half of Redis's default limit, which would exceed the longest string of V8. */
const bulkBytesMax = 1 << 28;

/** Returns whether a value is an array, a set or a map. */
export const isRespList = (value: RespValue | undefined): value is readonly RespValue[] =>
  Array.isArray(value);

/** Returns whether a value is an error reply. */
export const isRespError = (value: RespValue): value is RespError =>
  typeof value === 'object' && value !== null && !isRespList(value);

/** Returns the first word of a command or of a published message, in lower case. */
export function verbOf(value: RespValue): string {
  const first = isRespList(value) ? value[0] : undefined;
  return typeof first === 'string' ? first.toLowerCase() : '';
}

/** Decodes the commands or the replies of a connection. */
export class RespDecoder extends Decoder<RespFrame> {
  protected *decode(): Generator<RespFrame | 'incomplete', void, void> {
    for (;;) {
      const start = this.offset;
      const isPush = fromBytes(yield* this.peek(1)) === '>';
      const value = yield* this.readValue(0);
      if (value === undefined) return;
      yield { value, isPush, start, end: this.offset };
    }
  }

  /** Returns undefined if the value is malformed. */
  private *readValue(depth: number): Reading<RespValue | undefined> {
    const line = yield* this.readUntil('\r\n');
    if (line === null || depth > depthMax) return undefined;
    // A client may also send a command as a plain line of words.
    if (!/^[-_:$=!+,#(*%~>]/.test(line)) return line.split(' ');
    const [type, rest] = [line.charAt(0), line.slice(1)];
    if (type === '_' || line === '$-1' || line === '*-1') return null;
    if (type === '-') return { error: rest };
    if ('+,#('.includes(type)) return rest;
    const number = Number(rest);
    if (type === ':') return Number.isSafeInteger(number) ? number : rest;
    if ('$=!'.includes(type)) {
      if (!Number.isInteger(number) || number < 0 || number > bulkBytesMax) return undefined;
      const text = fromBytes(yield* this.read(number + '\r\n'.length), 0, number);
      return type === '!' ? { error: text } : text;
    }
    const items: RespValue[] = [];
    while (items.length < number * (type === '%' ? 2 : 1)) {
      const item = yield* this.readValue(depth + 1);
      if (item === undefined) return undefined;
      items.push(item);
    }
    return items;
  }
}

const subscriptionVerb = /^[ps]?(?:un)?subscribe$/;
const messageVerb = /^[ps]?message$/;

/**
 * Finds the command that each reply on one connection answers. `Tag` is what the caller knows a command by.
 */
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
  take({ value, isPush }: RespFrame): Tag | undefined {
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
