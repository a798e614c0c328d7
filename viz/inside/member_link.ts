/**
 * Links to the view inside a member (`#inside`). A link holds the run with its forks, the member and the
 * step.
 */
import { h } from '../drawing/dom.ts';
import { pageAddress, type ViewParams } from '../model/address.ts';
import { AddressValues, runValues } from '../model/address_values.ts';
import { runParams, specOfLink } from '../model/run_link.ts';
import { linkParams } from '../model/run_source.ts';
import { t } from '../model/text.ts';
import type { RecordRequest } from '../model/worker_protocol.ts';
import { type MemberView, recordingFrom, type ViewPosition } from './member_view.ts';

/** The recording that `#inside` shows if the link names no run: one put and one get on the leader. */
export const tour = recordingFrom({ scenario: 'lesson-inside', seed: '1', options: {} }, 0, 5_000_000_000);

/** The parameters that need `scenario`. */
const dependentNames = ['at', 'seed', 'members', 'clients', 'durationMs', 'bugs', 'knobs', 'iv'];

/** Returns the URL fragment that opens a position. The tour's needs no run. */
export async function positionLink({ request, recording, index }: ViewPosition): Promise<string> {
  const isTour = request.spec === tour.spec && request.fromNs === tour.fromNs;
  const params = isTour ? new URLSearchParams() : await runParams(request.spec);
  if (!isTour) params.set('at', String(request.fromNs));
  params.set('step', String(index));
  return `#inside=n${recording.member}&${params.toString()}`;
}

/** Makes the page's address follow the view from its next move on. */
export function followInAddress(view: MemberView): void {
  const absent = ['v', 'build', 'digest', 'scenario', ...dependentNames].map((name) => [name, null] as const);
  let params: ViewParams = {};
  let latest: ViewPosition | null = null;
  const follow = async (position: ViewPosition): Promise<void> => {
    latest = position;
    const link = await positionLink(position);
    if (position !== latest || !view.element.isConnected) return;
    params = Object.fromEntries<string | null>([...absent, ...new URLSearchParams(link.slice(1))]);
    pageAddress.update();
  };
  const { onMove } = view;
  view.onMove = (position) => {
    onMove(position);
    void follow(position);
  };
  // Another address opens the page again, so there is nothing to restore.
  pageAddress.bind({ read: () => params, restore: () => undefined }, false);
}

/**
 * Returns the recording that a link names. It is long enough for the link's step. Throws an Error if one of
 * the values that define it is invalid.
 */
export async function linkedRecording(address: URL): Promise<RecordRequest> {
  const values = runValues(linkParams(address));
  const spec = await specOfLink(address);
  if (spec === null) for (const name of dependentNames) values.refuse(name, t`it needs ${'&scenario'}`);
  // Member 0 stands for the leader.
  const memberOf = (text: string): number | undefined =>
    /^(?:on|n?[1-9]\d*)?$/.test(text) ? Number(text.replace(/^o?n/, '')) : undefined;
  const request = recordingFrom(
    spec ?? tour.spec,
    values.parsed('inside', memberOf, t`expected a member, such as ${'n1'}`) ?? 0,
    spec === null ? tour.fromNs : Math.floor(values.timeNs('at', Number.MAX_SAFE_INTEGER) ?? 0),
  );
  // Only the recording tells which steps are valid, so the caller refuses the others.
  const index = new AddressValues(linkParams(address), () => undefined).whole(
    'step',
    0,
    2 * request.stepsMax,
  );
  return { ...request, stepsMax: request.stepsMax + Math.min(index ?? 0, request.stepsMax) };
}

/** A button that copies a link to whatever the view shows. */
export function linkButton(view: MemberView): HTMLElement {
  let position: ViewPosition | null = null;
  const copy = h(
    'button',
    { type: 'button', class: 'plain member-link', 'aria-live': 'polite' },
    t`Copy link`,
  );
  view.onMove = (next) => {
    position = next;
    copy.textContent = t`Copy link`;
  };
  const copyLink = async (shown: ViewPosition): Promise<void> => {
    const link = new URL(await positionLink(shown), location.href);
    link.search = '';
    // The clipboard needs a secure origin, which the network address of `detcd view --host` is not.
    if (!isSecureContext) return void prompt(t`Copy link`, link.href);
    await navigator.clipboard.writeText(link.href);
    copy.textContent = t`\u2713 Link copied`;
  };
  copy.onclick = () => position !== null && void copyLink(position).catch(() => undefined);
  return copy;
}
