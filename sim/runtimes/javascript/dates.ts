/**
 * `Date`, `Temporal` and `Intl` on the current machine's clock, in its time zone and its locale. They come
 * from TZ and from LC_ALL, LC_MESSAGES or LANG in the process's environment, and default to UTC and en-US.
 *
 * V8 has one zone and one locale for all threads, and the test runner's must not change. So each method that
 * uses local time is defined through its UTC counterpart, and each use of `Intl` gets explicit arguments.
 */
import { types } from 'node:util';
import type { Callable, Replace } from './patch.ts';

/** The clock and the variables of a process. */
export interface Place {
  readonly wallMs: number;
  readonly variables: NodeJS.ProcessEnv;
}

/** How a runtime installs local time. */
export interface DateHost {
  /** Returns the place of the running process. Without one, the engine's own functions are called. */
  readonly place: () => Place | undefined;
  readonly replace: Replace;
  readonly define: (holder: object, name: string, descriptor: PropertyDescriptor) => void;
}

const { Collator, DateTimeFormat, getCanonicalLocales } = Intl;
const RealDate = Date;
const { parse: parseInHostZone, UTC } = Date;
const { getTime, setTime, toUTCString } = Date.prototype as unknown as Record<
  'getTime' | 'setTime' | 'toUTCString',
  (this: unknown, ms?: number) => number
>;
let hostLocale: string | undefined;
const dayMs = 86_400_000;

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

function zoneOf({ variables: { TZ = '' } }: Place): Zone {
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

/** Returns the default locale of a process. */
export function localeOf({ variables: { LC_ALL, LC_MESSAGES, LANG } }: Place): string {
  const posixName = LC_ALL || LC_MESSAGES || LANG || '';
  return /^[a-z]{2,3}(?:_[A-Z]{2})?(?=$|[.@])/.exec(posixName)?.[0].replace('_', '-') ?? 'en-US';
}

/** Adds the default locale to a `locales` argument, so that the host's is never the fallback. */
const withLocale = (place: Place, locales: unknown): string[] => [
  ...getCanonicalLocales(locales as string[]),
  localeOf(place),
];

/** Like `withLocale`, for a method. V8 caches its formatter only for the default locale or for a string. */
function withMethodLocale(place: Place, locales: unknown): unknown {
  hostLocale ??= new Collator().resolvedOptions().locale;
  if (localeOf(place) === hostLocale) return locales;
  return locales === undefined ? localeOf(place) : withLocale(place, locales);
}

function withZone(place: Place, options: unknown = {}): unknown {
  if (options === null || Reflect.get(Object(options), 'timeZone') !== undefined) return options;
  return Object.create(Object(options), { timeZone: { value: zoneOf(place).name } });
}

/** Returns a date whose UTC fields are the local fields of `date`. */
function shifted(place: Place, date: unknown): Date {
  const atMs = getTime.call(date);
  return new RealDate(atMs + zoneOf(place).offsetMs(atMs));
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

function parse(place: Place, value: unknown): number {
  // V8 stops at a null character.
  const text = withoutComments(String(value).split('\0', 1)[0] as string);
  // It also ignores the name of a zone before the first number.
  if (isoDate.test(text) || namesZone.test(text.replace(/^\D+/, ''))) return parseInHostZone(text);
  return zoneOf(place).toUtcMs(parseInHostZone(isoDateTime.test(text) ? `${text}Z` : `${text} UTC`));
}

function timeOf(place: Place, args: readonly unknown[]): unknown {
  if (args.length === 0) return place.wallMs;
  if (args.length > 1) return zoneOf(place).toUtcMs(UTC(...(args as [number, number])));
  const [value] = args;
  if (typeof value === 'string') return parse(place, value);
  if (Object(value) !== value || types.isDate(value)) return value;
  // An object, such as the array of a match, may stand for a string. `+` converts it as `Date` would.
  const sum: unknown = (value as number) + 0;
  return typeof sum === 'string' ? parse(place, sum.slice(0, -1)) : sum;
}

function format(place: Place, date: unknown, parts: readonly ('date' | 'time')[]): string {
  const atMs = getTime.call(date);
  if (Number.isNaN(atMs)) return 'Invalid Date';
  const [weekday, day, month, year, time] = String(toUTCString.call(shifted(place, date))).split(/,? /);
  return parts
    .map((part) =>
      part === 'date' ? `${weekday} ${month} ${day} ${year}` : `${time} ${zoneOf(place).suffix(atMs)}`,
    )
    .join(' ');
}

/** Replaces a method for the running process. */
function replaceMethod(
  { place, replace }: DateHost,
  holder: object,
  name: string,
  call: (place: Place, self: unknown, ...args: unknown[]) => unknown,
): void {
  replace(
    holder,
    name,
    (original) =>
      function (this: unknown, ...args: unknown[]) {
        const own = place();
        return own === undefined ? original.apply(this, args) : call(own, this, ...args);
      },
  );
}

function installLocalTime(host: DateHost, prototype: Date): void {
  const method = (name: string, call: Parameters<typeof replaceMethod>[3]): void =>
    replaceMethod(host, prototype, name, call);
  for (const field of ['FullYear', 'Month', 'Date', 'Day', 'Hours', 'Minutes', 'Seconds', 'Milliseconds']) {
    const [get, set] = ['get', 'set'].map(
      (verb) => Reflect.get(prototype, `${verb}UTC${field}`) as Callable | undefined,
    );
    method(`get${field}`, (place, date) => get?.call(shifted(place, date)));
    if (set !== undefined)
      method(`set${field}`, (place, date, ...args) =>
        setTime.call(date, zoneOf(place).toUtcMs(set.apply(shifted(place, date), args) as number)),
      );
  }
  method('getYear', (place, date) => shifted(place, date).getUTCFullYear() - 1900);
  method('setYear', (place, date, given) => {
    const year = Math.trunc(Number(given));
    const localMs = shifted(place, date).setUTCFullYear(year >= 0 && year <= 99 ? 1900 + year : year);
    return setTime.call(date, zoneOf(place).toUtcMs(localMs));
  });
  method('getTimezoneOffset', (place, date) =>
    Math.trunc((getTime.call(date) - getTime.call(shifted(place, date))) / 60_000),
  );
  method('toString', (place, date) => format(place, date, ['date', 'time']));
  method('toDateString', (place, date) => format(place, date, ['date']));
  method('toTimeString', (place, date) => format(place, date, ['time']));
}

type Adapter = (place: Place, ...args: unknown[]) => unknown[];

/** Makes a method or constructor pass its arguments through `adapt`. */
function adaptArguments({ place, replace }: DateHost, holder: object, name: string, adapt: Adapter): void {
  const adapted = (args: unknown[], own = place()): unknown[] =>
    own === undefined ? args : adapt(own, ...args);
  replace(holder, name, (original) => {
    const proxy: Callable = new Proxy(original, {
      apply: (target, self, args) => Reflect.apply(target, self, adapted(args)),
      construct: (target, args, made) =>
        Reflect.construct(target, adapted(args), made === proxy ? target : made),
    });
    return proxy;
  });
}

const dated: Adapter = (place, locales, options) => [
  withMethodLocale(place, locales),
  withZone(place, options),
];
const localized: Adapter = (place, locales, options) => [withMethodLocale(place, locales), options];

/** Makes `Intl` and the `toLocale` methods of a realm use the machine's locale and time zone. */
export function installLocale(host: DateHost, global: typeof globalThis): void {
  for (const name of Object.getOwnPropertyNames(global.Intl))
    if ('supportedLocalesOf' in Object(Reflect.get(global.Intl, name)))
      adaptArguments(host, global.Intl, name, (place, locales, options) => [
        withLocale(place, locales),
        name === 'DateTimeFormat' ? withZone(place, options) : options,
      ]);
  for (const part of ['', 'Date', 'Time'])
    adaptArguments(host, global.Date.prototype, `toLocale${part}String`, dated);
  for (const { prototype } of [global.Number, global.BigInt])
    adaptArguments(host, prototype, 'toLocaleString', localized);
  const { prototype: strings } = global.String;
  for (const name of ['toLocaleLowerCase', 'toLocaleUpperCase'])
    adaptArguments(host, strings, name, localized);
  adaptArguments(host, strings, 'localeCompare', (place, other, ...rest) => [
    other,
    ...localized(place, ...rest),
  ]);
  const formats = global.Intl.DateTimeFormat.prototype;
  const { get } = Object.getOwnPropertyDescriptor(formats, 'format') as {
    get: () => (date?: number) => string;
  };
  host.define(formats, 'format', {
    get() {
      const bound = get.call(this);
      return (date = host.place()?.wallMs) => bound(date);
    },
  });
  adaptArguments(host, formats, 'formatToParts', (place, date = place.wallMs) => [date]);
}

/** Node's type definitions lack Temporal. */
interface TemporalApi {
  readonly Now: object;
  readonly Instant: new (epochNs: bigint) => {
    toZonedDateTimeISO(zone: unknown): Record<`toPlain${'Date' | 'Time' | 'DateTime'}`, () => object>;
  };
}

/** Gives a realm's `Temporal`, if it has one, the machine's clock, time zone and locale. */
export function installTemporal(host: DateHost, global: typeof globalThis): void {
  const temporal = Reflect.get(global, 'Temporal') as TemporalApi | undefined;
  if (temporal === undefined) return;
  const { Now, Instant } = temporal;
  const instant = ({ wallMs }: Place) => new Instant(BigInt(wallMs) * 1_000_000n);
  const zoned = (place: Place, _: unknown, zone: unknown = zoneOf(place).name) =>
    instant(place).toZonedDateTimeISO(zone);
  replaceMethod(host, Now, 'timeZoneId', (place) => zoneOf(place).name);
  replaceMethod(host, Now, 'instant', instant);
  replaceMethod(host, Now, 'zonedDateTimeISO', zoned);
  for (const part of ['Date', 'Time', 'DateTime'] as const)
    replaceMethod(host, Now, `plain${part}ISO`, (place, self, zone) =>
      zoned(place, self, zone)[`toPlain${part}`](),
    );
  for (const name of Object.getOwnPropertyNames(temporal)) {
    const { prototype } = Reflect.get(temporal, name) as { readonly prototype?: object };
    // A ZonedDateTime has its own zone, and rejects the option.
    if (prototype !== undefined)
      adaptArguments(host, prototype, 'toLocaleString', name === 'ZonedDateTime' ? localized : dated);
  }
}

/** Replaces `Date` in the thread's realm, or in a `vm` context. */
export function installDates(host: DateHost, global: typeof globalThis): void {
  const Original = global.Date;
  installLocalTime(host, Original.prototype);
  replaceMethod(host, Original, 'now', ({ wallMs }) => wallMs);
  replaceMethod(host, Original, 'parse', (place, _, text) => parse(place, text));
  const proxy: DateConstructor = new Proxy(Original, {
    apply(target) {
      const place = host.place();
      return place === undefined ? target() : format(place, new RealDate(place.wallMs), ['date', 'time']);
    },
    construct(target, args, made) {
      const place = host.place();
      return Reflect.construct(target, place ? [timeOf(place, args)] : args, made === proxy ? target : made);
    },
  });
  host.define(global, 'Date', { value: proxy });
  host.define(Original.prototype, 'constructor', { value: proxy });
}
