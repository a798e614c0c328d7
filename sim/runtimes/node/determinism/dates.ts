/** Gives a realm's `Date`, `Temporal` and `Intl` the current process's clock, zone and locale. */
import * as shared from '../../javascript/dates.ts';
import { instantiateBuiltin, requireInternal } from '../internals.ts';
import { currentOrNone, replace } from '../process.ts';

/** The current process. Outside any, it is the epoch in UTC. */
const place: shared.Place = {
  get wallMs() {
    return currentOrNone()?.wallMs ?? 0;
  },
  get variables() {
    return Reflect.get(currentOrNone()?.api ?? {}, 'env') ?? {};
  },
};

const host: shared.DateHost = {
  place: () => place,
  replace,
  define: (holder, name, descriptor) =>
    void ('value' in descriptor
      ? Reflect.set(holder, name, descriptor.value)
      : Object.defineProperty(holder, name, descriptor)),
};

export const currentLocale = (): string => shared.localeOf(place);
export const installDates = (global: typeof globalThis): void => shared.installDates(host, global);
export const installLocale = (global: typeof globalThis): void => shared.installLocale(host, global);
export const installTemporal = (global: typeof globalThis): void => shared.installTemporal(host, global);

/**
 * `readline` joins CR and LF only if they arrive within `crlfDelay`, and keeps its own copy of `Date.now`.
 * Call this before `readline` loads.
 */
export function installReadlineClock(): void {
  const id = 'internal/readline/interface';
  const primordials = { DateNow: () => place.wallMs };
  Object.assign(requireInternal(id) as object, instantiateBuiltin(id, { primordials }));
}
