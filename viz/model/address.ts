/**
 * Keeps the page's address and its views in agreement, so that reload, Back, a change of language and a
 * copied link all restore a view in the same way.
 *
 * A view owns some parameters of the address, and binds two functions:
 *
 *     the user changes the view        read()     ->  the current entry of the history is replaced
 *     the view opens, or the address   restore()  <-  the parameters
 *     changes within the same run
 *
 * Several views may be bound at once if they own different parameters. Opening a view changes the address
 * only by removing the values that it refuses, which the page then lists.
 */
import { AddressValues } from './address_values.ts';
import { linkParams } from './run_source.ts';
import { t } from './text.ts';

/** Values of URL parameters. Null means that the parameter is absent. */
export type ViewParams = Readonly<Record<string, string | null>>;

/** A part of the page whose state the address holds. */
export interface AddressedView {
  /** Returns every parameter that the view owns. */
  read(): ViewParams;
  /** Shows the state that `params` describe. An absent parameter stands for its default. */
  restore(params: URLSearchParams): void;
}

/** The URL parameters that hold the view of the timeline. */
export const viewNames = [
  'from',
  'to',
  'sel',
  'filter',
  'lanes',
  'violation',
  'cone',
  'internals',
  'table',
  'tableLane',
  'tableKind',
] as const;

/** Whether an address sets any part of the timeline's view. */
export const hasView = (params: URLSearchParams): boolean => viewNames.some((name) => params.has(name));

const fragmentParams = ({ hash }: URL): URLSearchParams => new URLSearchParams(hash.slice(1));

/** Returns the address with these parameters in its fragment. The other parameters stay. */
export function withParams(address: URL, changes: ViewParams): URL {
  const link = new URL(address);
  const params = fragmentParams(link);
  for (const [name, value] of Object.entries(changes)) {
    // The query would show through where the fragment has no value.
    if (link.searchParams.has(name)) link.searchParams.delete(name);
    if (value === null) params.delete(name);
    else params.set(name, value);
  }
  link.hash = params.toString();
  return link;
}

/** The browser's address bar. */
interface AddressStore {
  get(): string;
  replace(address: string): void;
  /** Adds an entry to the history. */
  push(address: string): void;
}

/** The parameters that every page has. */
const commonNames = ['lang', 'theme'];

/** Safari refuses more than 100 writes in 30 s. These limits allow at most 90. */
const burst = { writes: 15, withinMs: 30_000 };
const restMs = 400;

/** The address, and the views that are bound to it. */
export class Address {
  /** Receives the messages of all refused values, whenever that list changes. */
  onRefusals: (messages: readonly string[]) => void = () => undefined;
  private refusals: readonly string[] = [];
  private readonly store: AddressStore;
  private views: AddressedView[] = [];
  private isRestoring = false;
  /** The address at the time of the last change that is not written yet, or null. */
  private changedAt: string | null = null;
  private timer: ReturnType<typeof setTimeout> | undefined;
  private writesMs: number[] = [];

  constructor(store: AddressStore) {
    this.store = store;
  }

  /** Binds a view until `unbindAll`. With `restores`, it starts in the state that the address describes. */
  bind(view: AddressedView, restores = true): void {
    this.views.push(view);
    if (restores) this.restore([view]);
  }

  /** Writes any pending change, and releases the views. Call it before another page replaces them. */
  unbindAll(): void {
    this.flush();
    this.views = [];
  }

  /** Restores the views from the address. */
  restore(views = this.views): void {
    const params = linkParams(new URL(this.store.get()));
    this.isRestoring = true;
    try {
      for (const view of views) view.restore(params);
    } finally {
      this.isRestoring = false;
    }
  }

  /** Reports that a view has changed. The address follows at once, unless the changes come quickly. */
  update(): void {
    this.updateAtRest();
    this.writesMs = this.writesMs.filter((atMs) => performance.now() - atMs < burst.withinMs);
    if (this.writesMs.length < burst.writes) queueMicrotask(() => this.flush());
  }

  /** Reports a step of a gesture, such as a zoom. The address follows when the gesture rests. */
  updateAtRest(): void {
    if (this.isRestoring) return;
    this.changedAt = this.store.get();
    clearTimeout(this.timer);
    this.timer = setTimeout(() => this.flush(), restMs);
  }

  /** Writes a pending change now. It is dropped if the browser has moved to another address since. */
  flush(): void {
    const { changedAt } = this;
    this.changedAt = null;
    clearTimeout(this.timer);
    if (changedAt !== this.store.get()) return;
    this.set(Object.fromEntries(this.views.flatMap((view) => Object.entries(view.read()))));
  }

  /** Changes parameters that no bound view owns. */
  set(changes: ViewParams): void {
    this.flush();
    const now = this.store.get();
    const { href } = withParams(new URL(now), changes);
    if (Object.keys(changes).length === 0 || href === now) return;
    this.writesMs.push(performance.now());
    this.store.replace(href);
  }

  /**
   * Moves to another place of the bound views, from which Back returns. The fragment then has only `params`,
   * the language and the theme.
   */
  go(params: ViewParams): void {
    this.flush();
    this.forgetRefusals();
    const now = new URL(this.store.get());
    const kept = [...fragmentParams(now)].filter(([name]) => commonNames.includes(name));
    const { href } = withParams(new URL('#', now), { ...params, ...Object.fromEntries(kept) });
    if (href !== now.href) {
      this.writesMs.push(performance.now());
      this.store.push(href);
    }
    this.restore();
  }

  /** The values of the address now, as `valuesOf` returns them. */
  get values(): AddressValues {
    return this.valuesOf(linkParams(new URL(this.store.get())));
  }

  /** Returns the values to read. One that is refused leaves the address, and is reported to `onRefusals`. */
  valuesOf(params: URLSearchParams): AddressValues {
    return new AddressValues(params, (name, message) => {
      this.set({ [name]: null });
      this.refusals = [...this.refusals, message];
      this.onRefusals(this.refusals);
    });
  }

  /**
   * Refuses the parameters of the fragment that are not among `names` and that no bound view owns. The query
   * is left alone, because other sites add their own parameters to it.
   */
  refuseOthers(names: readonly string[]): void {
    const known = new Set([
      ...commonNames,
      ...names,
      ...this.views.flatMap((view) => Object.keys(view.read())),
    ]);
    const { values } = this;
    for (const name of new Set(fragmentParams(new URL(this.store.get())).keys()))
      if (!known.has(name)) values.refuse(name, t`this page has no such parameter`);
  }

  /** Empties the list of refused values. */
  forgetRefusals(): void {
    this.refusals = [];
    this.onRefusals(this.refusals);
  }
}

/** The address of this page. */
export const pageAddress = new Address({
  get: () => location.href,
  replace: (address) => history.replaceState(history.state, '', address),
  push: (address) => history.pushState(null, '', address),
});
