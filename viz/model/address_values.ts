/**
 * Reads the values of an address. A value is used as typed or refused, and never replaced by a similar one.
 *
 * A value that defines the run, such as `members`, is read with `runValues`, which throws: without it there
 * is nothing to show. A value of the view, such as `step`, is read with `pageAddress.values`: the page opens
 * without it, and shows the refusal.
 */
import { t } from './text.ts';

/** Receives a parameter that cannot be used, and a message that quotes it and names the valid values. */
export type RefusalHandler = (name: string, message: string) => void;

/** Longer names and values are shortened in a message. */
const quotedLengthMax = 60;
const listedMax = 6;

/** Returns a decimal number, such as `2.5` or `3e9`, or NaN. `Number` would also accept '' and `0x10`. */
export function parseDecimal(text: string): number {
  return /^-?(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?$/i.test(text) ? Number(text) : Number.NaN;
}

/** Names the valid values. Many numbers are a slider's, and so have equal distances. */
function describeChoices(values: readonly (string | number)[]): string {
  const [first, second] = values;
  if (values.length <= listedMax || typeof first !== 'number' || typeof second !== 'number')
    return t`expected one of ${values.join(', ')}`;
  return t`expected a number from ${String(first)} to ${String(values.at(-1))}, in steps of ${String(second - first)}`;
}

/** The parameters of an address. Each reader returns undefined for one that is absent or refused. */
export class AddressValues {
  private readonly params: URLSearchParams;
  private readonly onRefusal: RefusalHandler;

  constructor(params: URLSearchParams, onRefusal: RefusalHandler) {
    this.params = params;
    this.onRefusal = onRefusal;
  }

  /** Refuses a parameter, if the address has it. */
  refuse(name: string, problem: string): void {
    const value = this.params.get(name);
    if (value === null) return;
    const typed = value === '' ? name : `${name}=${value}`;
    const quoted = typed.length > quotedLengthMax ? `${typed.slice(0, quotedLengthMax)}\u2026` : typed;
    this.onRefusal(name, t`${quoted}: ${problem}`);
  }

  /** Reads a parameter with `parse`, and refuses it with `problem` if that returns undefined. */
  parsed<Value>(
    name: string,
    parse: (text: string) => Value | undefined,
    problem: string,
  ): Value | undefined {
    const text = this.params.get(name);
    const value = text === null ? undefined : parse(text);
    if (value === undefined) this.refuse(name, problem);
    return value;
  }

  /** Reads a whole number from `low` to `high`, inclusive. */
  whole(name: string, low: number, high: number): number | undefined {
    const parse = (text: string): number | undefined => {
      const value = parseDecimal(text);
      return Number.isInteger(value) && value >= low && value <= high ? value : undefined;
    };
    return this.parsed(name, parse, t`expected a whole number from ${String(low)} to ${String(high)}`);
  }

  /** Reads a virtual time in ns, from 0 to `endNs`. */
  timeNs(name: string, endNs: number): number | undefined {
    const parse = (text: string): number | undefined => {
      const atNs = parseDecimal(text);
      return atNs >= 0 && atNs <= endNs ? atNs : undefined;
    };
    return this.parsed(name, parse, t`expected a time in nanoseconds, from 0 to ${String(endNs)}`);
  }

  /** Reads one of `values`. A number may have any decimal spelling. */
  oneOf<Value extends string | number>(name: string, values: readonly Value[]): Value | undefined {
    const parse = (text: string): Value | undefined =>
      values.find((value) => value === text || value === parseDecimal(text));
    return this.parsed(name, parse, describeChoices(values));
  }

  /** Reads a switch, which is written `name` or `name=on`. */
  isOn(name: string): boolean {
    const parse = (text: string): true | undefined => text === '' || text === 'on' || undefined;
    return this.parsed(name, parse, t`write ${name}=on, or leave it out`) === true;
  }
}

/** Returns the values that define a run. A refusal throws an Error with a user-facing message. */
export function runValues(params: URLSearchParams): AddressValues {
  return new AddressValues(params, (_, message) => {
    throw new Error(message);
  });
}
