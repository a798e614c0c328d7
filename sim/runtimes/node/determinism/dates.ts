/**
 * `Date`, `Temporal` and `Intl` on the current machine's clock, in its time zone and its locale. They come
 * from TZ and from LC_ALL, LC_MESSAGES or LANG in the process's environment, and default to UTC and en-US.
 *
 * V8 has one zone and one locale for all threads, and the test runner's must not change. So each method that
 * uses local time is defined through its UTC counterpart, and each use of `Intl` gets explicit arguments.
 */
import { types } from 'node:util';
import { instantiateBuiltin, requireInternal } from '../internals.ts';
import { type Callback, currentOrNone, replace, replaceMembers } from '../process.ts';

const { DateTimeFormat, getCanonicalLocales } = Intl;
const RealDate = Date;
const { parse: parseInHostZone, UTC } = Date;
const { getTime, setTime, toUTCString } = Date.prototype as unknown as Record<
  'getTime' | 'setTime' | 'toUTCString',
  (this: unknown, ms?: number) => number
>;
const hostLocale = new Intl.Collator().resolvedOptions().locale;
const dayMs = 86_400_000;

const wallMs = (): number => currentOrNone()?.wallMs ?? 0;
const environment = (): NodeJS.ProcessEnv => Reflect.get(currentOrNone()?.api ?? {}, 'env') ?? {};

/** An IANA time zone. */
class Zone {
  readonly name: string;
  private offsets: Intl.DateTimeFormat | undefined;
  private last = { atMs: NaN, offsetMs: 0 };

  constructor(name: string) {
    this.name = name;
  }

  /** Returns how far local time is ahead of UTC. */
  offsetMs(atMs: number): number {
    if (this.name === 'UTC' || Number.isNaN(new RealDate(atMs).valueOf())) return 0;
    if (atMs !== this.last.atMs) {
      this.offsets ??= new DateTimeFormat('en-US', { timeZone: this.name, timeZoneName: 'longOffset' });
      const [, sign = '+', hours = 0, minutes = 0, seconds = 0] =
        /GMT([+-])(\d+):(\d+)(?::(\d+))?/.exec(this.offsets.format(atMs)) ?? [];
      const offsetMs =
        Number(`${sign}1000`) * (3600 * Number(hours) + 60 * Number(minutes) + Number(seconds));
      this.last = { atMs, offsetMs };
    }
    return this.last.offsetMs;
  }

  /** A local time that is skipped or repeated takes the offset before the transition (ECMA-262, `UTC(t)`). */
  toUtcMs(localMs: number): number {
    const [before, after] = [this.offsetMs(localMs - dayMs), this.offsetMs(localMs + dayMs)];
    const fits = (offsetMs: number): boolean => this.offsetMs(localMs - offsetMs) === offsetMs;
    return localMs - (before !== after && !fits(before) && fits(after) ? after : before);
  }

  /** Formats the time and the zone as `Date.prototype.toTimeString` does. */
  suffix(atMs: number): string {
    const minutes = Math.trunc(this.offsetMs(atMs) / 60_000);
    const digits = String(100 * Math.trunc(Math.abs(minutes) / 60) + (Math.abs(minutes) % 60)).padStart(
      4,
      '0',
    );
    // Zones have names only since 1970.
    const name =
      this.name === 'UTC'
        ? 'Coordinated Universal Time'
        : new DateTimeFormat('en-US', { timeZone: this.name, timeZoneName: 'long' })
            .formatToParts(Math.max(atMs, 0))
            .at(-1)?.value;
    return `GMT${minutes < 0 ? '-' : '+'}${digits} (${name})`;
  }
}

const zones = new Map([['', new Zone('UTC')]]);

function currentZone(): Zone {
  const { TZ = '' } = environment();
  if (!zones.has(TZ)) {
    let name = 'UTC';
    try {
      name = new DateTimeFormat('en-US', { timeZone: TZ.replace(/^:/, '') }).resolvedOptions().timeZone;
    } catch {
      // An unknown zone means UTC (tzset(3)).
    }
    zones.set(TZ, new Zone(name));
  }
  return zones.get(TZ) as Zone;
}

/** Returns the current process's default locale. */
export function currentLocale(): string {
  const { LC_ALL, LC_MESSAGES, LANG } = environment();
  const posixName = LC_ALL || LC_MESSAGES || LANG || '';
  return /^[a-z]{2,3}(?:_[A-Z]{2})?(?=$|[.@])/.exec(posixName)?.[0].replace('_', '-') ?? 'en-US';
}

/** Adds the default locale to a `locales` argument, so that the host's is never the fallback. */
function withLocale(locales: unknown): unknown {
  const locale = currentLocale();
  return locale === hostLocale ? locales : [...getCanonicalLocales(locales as string[]), locale];
}

function withZone(options: unknown = {}): unknown {
  if (options === null || Reflect.get(Object(options), 'timeZone') !== undefined) return options;
  return Object.create(Object(options), { timeZone: { value: currentZone().name } });
}

/** Returns a date whose UTC fields are the local fields of `date`. */
function shifted(date: unknown): Date {
  const atMs = getTime.call(date);
  return new RealDate(atMs + currentZone().offsetMs(atMs));
}

/** A date without a time that ECMA-262 defines, which is in UTC. V8 reads any other in local time. */
const isoDate = /^(?:\d{4}|\+\d{6}|-(?!0{6})\d{6})(?:-(?:0[1-9]|1[0-2])(?:-(?:0[1-9]|[12]\d|3[01]))?)?$/;
const isoDateTime = /^[+-]?\d{4,6}(?:-\d\d){0,2}T[\d:.]+$/i;
const namesZone = /(?<![a-z])(?:Z|UTC?|GMT|[ECMP][SD]T)(?![a-z])|:\d\d?(?:\.\d+)?\s*(?:[AP]M\s*)?[+-]\d/i;

/** Returns a date's text without its comments. They are in parentheses, which may be nested or left open. */
function withoutComments(text: string): string {
  let depth = 0;
  return text.replaceAll(/[()]|[^()]+/g, (part) => {
    if (part === '(') depth++;
    if (depth === 0) return part;
    if (part === ')') depth--;
    return ' ';
  });
}

function parse(value: unknown): number {
  // V8 stops at a null character.
  const text = withoutComments(String(value).split('\0', 1)[0] as string);
  // It also ignores the name of a zone before the first number.
  if (isoDate.test(text) || namesZone.test(text.replace(/^\D+/, ''))) return parseInHostZone(text);
  return currentZone().toUtcMs(parseInHostZone(isoDateTime.test(text) ? `${text}Z` : `${text} UTC`));
}

function timeOf(args: readonly unknown[]): unknown {
  if (args.length === 0) return wallMs();
  if (args.length > 1) return currentZone().toUtcMs(UTC(...(args as [number, number])));
  const [value] = args;
  if (typeof value === 'string') return parse(value);
  if (Object(value) !== value || types.isDate(value)) return value;
  // An object, such as the array of a match, may stand for a string. `+` converts it as `Date` would.
  const sum: unknown = (value as number) + 0;
  return typeof sum === 'string' ? parse(sum.slice(0, -1)) : sum;
}

function format(date: unknown, parts: readonly ('date' | 'time')[]): string {
  const atMs = getTime.call(date);
  if (Number.isNaN(atMs)) return 'Invalid Date';
  const [weekday, day, month, year, time] = String(toUTCString.call(shifted(date))).split(/,? /);
  return parts
    .map((part) =>
      part === 'date' ? `${weekday} ${month} ${day} ${year}` : `${time} ${currentZone().suffix(atMs)}`,
    )
    .join(' ');
}

function installLocalTime(prototype: Date): void {
  const method = (name: string, call: (date: unknown, ...args: unknown[]) => unknown): void =>
    replace(
      prototype,
      name,
      () =>
        function (this: unknown, ...args: unknown[]) {
          return call(this, ...args);
        },
    );
  for (const field of ['FullYear', 'Month', 'Date', 'Day', 'Hours', 'Minutes', 'Seconds', 'Milliseconds']) {
    const [get, set] = ['get', 'set'].map(
      (verb) => Reflect.get(prototype, `${verb}UTC${field}`) as Callback | undefined,
    );
    method(`get${field}`, (date) => get?.call(shifted(date)));
    if (set !== undefined)
      method(`set${field}`, (date, ...args) =>
        setTime.call(date, currentZone().toUtcMs(set.apply(shifted(date), args) as number)),
      );
  }
  method('getYear', (date) => shifted(date).getUTCFullYear() - 1900);
  method('setYear', (date, given) => {
    const year = Math.trunc(Number(given));
    const localMs = shifted(date).setUTCFullYear(year >= 0 && year <= 99 ? 1900 + year : year);
    return setTime.call(date, currentZone().toUtcMs(localMs));
  });
  method('getTimezoneOffset', (date) =>
    Math.trunc((getTime.call(date) - getTime.call(shifted(date))) / 60_000),
  );
  method('toString', (date) => format(date, ['date', 'time']));
  method('toDateString', (date) => format(date, ['date']));
  method('toTimeString', (date) => format(date, ['time']));
}

/** Makes a method or constructor pass its arguments through `adapt`. */
function adaptArguments(holder: object, name: string, adapt: (...args: unknown[]) => unknown[]): void {
  replace(holder, name, (original) => {
    const proxy: Callback = new Proxy(original, {
      apply: (target, self, args) => Reflect.apply(target, self, adapt(...args)),
      construct: (target, args, made) =>
        Reflect.construct(target, adapt(...args), made === proxy ? target : made),
    });
    return proxy;
  });
}

const dated = (locales: unknown, options: unknown): unknown[] => [withLocale(locales), withZone(options)];
const localized = (locales: unknown, options: unknown): unknown[] => [withLocale(locales), options];

/** Makes `Intl` and the `toLocale` methods of a realm use the machine's locale and time zone. */
export function installLocale(global: typeof globalThis): void {
  for (const name of Object.getOwnPropertyNames(global.Intl))
    if ('supportedLocalesOf' in Object(Reflect.get(global.Intl, name)))
      adaptArguments(global.Intl, name, name === 'DateTimeFormat' ? dated : localized);
  for (const part of ['', 'Date', 'Time'])
    adaptArguments(global.Date.prototype, `toLocale${part}String`, dated);
  for (const { prototype } of [global.Number, global.BigInt])
    adaptArguments(prototype, 'toLocaleString', localized);
  const { prototype: strings } = global.String;
  for (const name of ['toLocaleLowerCase', 'toLocaleUpperCase']) adaptArguments(strings, name, localized);
  adaptArguments(strings, 'localeCompare', (other, locales, options) => [
    other,
    ...localized(locales, options),
  ]);
  const formats = global.Intl.DateTimeFormat.prototype;
  const { get } = Object.getOwnPropertyDescriptor(formats, 'format') as {
    get: () => (date: number) => string;
  };
  Object.defineProperty(formats, 'format', {
    get() {
      const bound = get.call(this);
      return (date = wallMs()) => bound(date);
    },
  });
  adaptArguments(formats, 'formatToParts', (date = wallMs()) => [date]);
}

/**
 * `readline` joins CR and LF only if they arrive within `crlfDelay`, and keeps its own copy of `Date.now`.
 * Call this before `readline` loads.
 */
export function installReadlineClock(): void {
  const id = 'internal/readline/interface';
  Object.assign(requireInternal(id) as object, instantiateBuiltin(id, { primordials: { DateNow: wallMs } }));
}

/** Node's type definitions lack Temporal. */
interface TemporalApi {
  readonly Now: object;
  readonly Instant: new (epochNs: bigint) => {
    toZonedDateTimeISO(zone: unknown): Record<`toPlain${'Date' | 'Time' | 'DateTime'}`, () => object>;
  };
}

/** Gives a realm's `Temporal`, if it has one, the machine's clock, time zone and locale. */
export function installTemporal(global: typeof globalThis): void {
  const temporal = Reflect.get(global, 'Temporal') as TemporalApi | undefined;
  if (temporal === undefined) return;
  const { Now, Instant } = temporal;
  const timeZoneId = (): string => currentZone().name;
  const instant = () => new Instant(BigInt(wallMs()) * 1_000_000n);
  const zonedDateTimeISO = (zone: unknown = timeZoneId()) => instant().toZonedDateTimeISO(zone);
  replaceMembers(Now, { timeZoneId, instant, zonedDateTimeISO });
  for (const part of ['Date', 'Time', 'DateTime'] as const)
    replace(Now, `plain${part}ISO`, () => (zone: unknown) => zonedDateTimeISO(zone)[`toPlain${part}`]());
  for (const name of Object.getOwnPropertyNames(temporal)) {
    const { prototype } = Reflect.get(temporal, name) as { readonly prototype?: object };
    // A ZonedDateTime has its own zone, and rejects the option.
    if (prototype !== undefined)
      adaptArguments(prototype, 'toLocaleString', name === 'ZonedDateTime' ? localized : dated);
  }
}

/** Replaces `Date` in the thread's realm, or in a `vm` context. */
export function installDates(global: typeof globalThis): void {
  const Original = global.Date;
  installLocalTime(Original.prototype);
  replaceMembers(Original, { now: wallMs, parse });
  const proxy: DateConstructor = new Proxy(Original, {
    apply: () => format(new RealDate(wallMs()), ['date', 'time']),
    construct: (target, args, made) =>
      Reflect.construct(target, [timeOf(args)], made === proxy ? target : made),
  });
  global.Date = Original.prototype.constructor = proxy;
}
