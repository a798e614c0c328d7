/**
 * Keeps a live run in the page's address, so that a reload, Back and Forward restore it. Two parameters are
 * added to those that start the run (live_start.ts):
 *
 *     acts    the user's faults and requests, encoded like the fault schedule of a share link
 *     now     the moment shown, in nanoseconds
 *
 * An action that leaves later actions out gets a new entry in the browser's history. Back returns to them.
 */
import type { FaultAction } from '../../sim/faults/schedule.ts';
import type { Session } from '../drawing/session.ts';
import { type AddressedView, pageAddress, type ViewParams } from '../model/address.ts';
import { pack, unpack } from '../model/run_link.ts';
import { linkParams } from '../model/run_source.ts';
import { t } from '../model/text.ts';
import { handoverToPage } from './handover.ts';
import type { Injection, LiveRun } from './live_run.ts';
import { hasStage, type StagePosition } from '../drawing/stage_position.ts';

/** Returns the value of `acts`, or null if there is nothing to store. */
export async function packInjections(injections: readonly Injection[]): Promise<string | null> {
  const faultSchedule = injections.flatMap(({ atNs, actions }) => actions.map((each) => ({ ...each, atNs })));
  return faultSchedule.length === 0 ? null : pack({ faultSchedule });
}

/** Reads `acts`. Throws an Error with a user-facing message. The simulator validates the faults. */
export async function linkedInjections(params: URLSearchParams): Promise<readonly Injection[]> {
  const packed = params.get('acts');
  if (packed === null) return [];
  const injections: { readonly atNs: number; readonly actions: FaultAction[] }[] = [];
  for (const { atNs, ...action } of (await unpack(packed, 'acts')).faultSchedule) {
    const last = injections.at(-1);
    if (atNs < (last?.atNs ?? 1)) throw new Error(t`acts: expected the actions in the order of their times`);
    if (atNs === last?.atNs) last.actions.push(action);
    else injections.push({ atNs, actions: [action] });
  }
  return injections;
}

/** Reads `now`, and refuses it if it is after `endNs`. Returns null if it is absent or refused. */
export function linkedNowNs(params: URLSearchParams, endNs = Number.MAX_SAFE_INTEGER): number | null {
  return pageAddress.valuesOf(params).whole('now', 0, endNs) ?? null;
}

/** After a reload, brings the address and `params` up to the state that the page had. */
export async function resumeAddress(params: URLSearchParams): Promise<void> {
  const snapshot = handoverToPage()?.snapshot;
  if (!snapshot) return;
  const changes = { acts: await packInjections(snapshot.injections), now: String(snapshot.nowNs) };
  pageAddress.set(changes);
  params.set('now', changes.now);
  if (changes.acts === null) params.delete('acts');
  else params.set('acts', changes.acts);
}

/** Whether the address of a live run opens the stage. It does unless it is about the lanes. */
export function opensOnStage(params: URLSearchParams): boolean {
  return params.has('stage') || !params.has('lanes');
}

/** While a run plays, the address follows it at this interval of wall time. */
const followMs = 2000;

interface AddressedRun {
  readonly live: LiveRun;
  readonly session: Session;
  readonly position: StagePosition;
  /** Opens the run that the address names, in place of this one. */
  readonly reopen: () => void;
}

export class LiveAddress implements AddressedView {
  private readonly run: AddressedRun;
  /** The value of `acts`, and the injections that it stands for. Encoding them is asynchronous. */
  private acts: string | null;
  private injections: readonly Injection[];
  /** The moment and the view that were last reported. */
  private shown: string;
  private followedMs = performance.now();
  private packing: Promise<void> = Promise.resolve();

  /** Binds the run to the address until `closed` aborts, and puts the stage at the address's moment. */
  constructor(run: AddressedRun, closed: AbortSignal) {
    const { live, session, position } = run;
    const params = linkParams(new URL(location.href));
    const nowNs = linkedNowNs(params, live.nowNs);
    const isOnStage = hasStage(session.model) && opensOnStage(params);
    this.run = run;
    this.acts = params.get('acts');
    this.injections = live.injections;
    if (nowNs !== null && isOnStage) position.moveTo(nowNs);
    this.shown = `${this.nowNs} ${isOnStage}`;
    pageAddress.bind(this, false);
    position.onMove(() => closed.aborted || this.followMoment());
    session.onChange((change) => change === 'lanes' && pageAddress.update());
    live.onChange((change) => {
      if (change === 'state') this.followInjections(closed);
      else if (position.atNs === null) this.followMoment();
    }, closed);
  }

  private get nowNs(): number {
    return Math.floor(this.run.position.atNs ?? this.run.live.nowNs);
  }

  read(): ViewParams {
    const { position, session } = this.run;
    const lanes = position.atNs === null ? session.lowerLanes : null;
    return { acts: this.acts, now: String(this.nowNs), lanes, stage: null };
  }

  restore(params: URLSearchParams): void {
    if (params.get('acts') !== this.acts || params.get('now') !== String(this.nowNs)) this.run.reopen();
  }

  /** Puts the run, as it is now, into the current entry of the history. */
  async write(): Promise<void> {
    await this.packing;
    pageAddress.updateAtRest();
    pageAddress.flush();
  }

  private followMoment(): void {
    const shown = `${this.nowNs} ${this.run.position.atNs !== null}`;
    if (shown === this.shown) return;
    this.shown = shown;
    pageAddress.updateAtRest();
    if (performance.now() - this.followedMs < followMs) return;
    this.followedMs = performance.now();
    pageAddress.flush();
  }

  private followInjections(closed: AbortSignal): void {
    const { injections } = this.run.live;
    if (injections === this.injections) return;
    if (this.injections.some((each, at) => injections[at] !== each)) {
      pageAddress.updateAtRest();
      pageAddress.flush();
      history.pushState(null, '', location.href);
    }
    this.injections = injections;
    this.packing = packInjections(injections).then((acts) => {
      if (closed.aborted || injections !== this.injections) return;
      this.acts = acts;
      pageAddress.updateAtRest();
    });
  }
}
