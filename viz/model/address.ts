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
 * Several views may be bound at once if they own different parameters. Opening a view never changes the
 * address.
 */
import { linkParams } from './run_source.ts';

/** Values of URL parameters. Null means that the parameter is absent. */
export type ViewParams = Readonly<Record<string, string | null>>;

/** A part of the page whose state the address holds. */
export interface AddressedView {
  /** Returns every parameter that the view owns. */
  read(): ViewParams;
  /** Shows the state that `params` describe. An absent parameter stands for its default. */
  restore(params: URLSearchParams): void;
}

/** Returns the address with these parameters in its fragment. The other parameters stay. */
export function withParams(address: URL, changes: ViewParams): URL {
  const link = new URL(address);
  const params = new URLSearchParams(link.hash.slice(1));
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
}

/** Safari refuses more than 100 writes in 30 s. These limits allow at most 90. */
const burst = { writes: 15, withinMs: 30_000 };
const restMs = 400;

/** The address, and the views that are bound to it. */
export class Address {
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
}

/** The address of this page. */
export const pageAddress = new Address({
  get: () => location.href,
  replace: (address) => history.replaceState(history.state, '', address),
});
