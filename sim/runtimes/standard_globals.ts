/**
 * The parts of JavaScript's standard globals that Node programs and callback programs share. Each takes the
 * random stream, the clock or the timers of a simulated process.
 */
import type { RandomStream } from '../world/random.ts';

declare const AbortController: new () => { readonly signal: object; abort(reason: unknown): void };
declare const DOMException: new (message: string, name: string) => Error;

/**
 * The key, for `Symbol.for`, under which a callback program's `Promise` has the helpers of compiled `async`.
 */
export const asyncHelpersKey = 'detcd: async helpers';

/** Returns a number in [0, 1) with 53 random bits, like `Math.random`. */
export function randomFraction(random: RandomStream): number {
  return (random.below(2 ** 21) * 2 ** 32 + random.below(2 ** 32)) / 2 ** 53;
}

/** Returns an integer like `crypto.randomInt`, whose first argument is the maximum if it is the only one. */
export function randomInteger(random: RandomStream, first: number, second?: number): number {
  const [low, high] = second === undefined ? [0, first] : [first, second];
  return low + Math.floor(randomFraction(random) * (high - low));
}

/** Fills a buffer like `crypto.randomFillSync`. `offset` and `size` count elements, not bytes. */
export function fillRandom<Target extends ArrayBuffer | ArrayBufferView>(
  random: RandomStream,
  target: Target,
  offset = 0,
  size?: number,
): Target {
  const view: ArrayBufferView & { readonly BYTES_PER_ELEMENT?: number } = ArrayBuffer.isView(target)
    ? target
    : new Uint8Array(target);
  const each = view.BYTES_PER_ELEMENT ?? 1;
  const bytes = new Uint8Array(
    view.buffer,
    view.byteOffset + offset * each,
    (size ?? view.byteLength / each - offset) * each,
  );
  for (let at = 0, word = 0; at < bytes.length; at++)
    bytes[at] = word = at % 4 === 0 ? random.below(2 ** 32) : word >>> 8;
  return target;
}

/** Returns a UUID (RFC 9562) of version 4. With `wallMs` it is of version 7, which starts with that time. */
export function randomUuid(random: RandomStream, wallMs?: number): string {
  const bytes = fillRandom(random, new Uint8Array(16));
  bytes[6] = ((bytes[6] as number) & 0x0f) | (wallMs === undefined ? 0x40 : 0x70);
  bytes[8] = ((bytes[8] as number) & 0x3f) | 0x80;
  const time = wallMs?.toString(16).padStart(12, '0') ?? '';
  const digits = Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
  return (time + digits.slice(time.length)).replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
}

/** Returns the signal of `AbortSignal.timeout`. `startTimer` must call `abort` after the delay. */
export function timeoutSignal(startTimer: (abort: () => void) => unknown): object {
  const controller = new AbortController();
  startTimer(() =>
    controller.abort(new DOMException('The operation was aborted due to timeout', 'TimeoutError')),
  );
  return controller.signal;
}
