/**
 * Links to the view inside a member (`#inside`). A link holds the run with its forks, the member and the
 * step.
 */
import { h } from '../drawing/dom.ts';
import { runValues } from '../model/address_values.ts';
import { runParams, specOfLink } from '../model/run_link.ts';
import { linkParams } from '../model/run_source.ts';
import { t } from '../model/text.ts';
import { type MemberView, recordingFrom, type ViewPosition } from './member_view.ts';

/** The recording that `#inside` shows if the link names no run: one put and one get on the leader. */
export const tour = recordingFrom({ scenario: 'lesson-inside', seed: '1', options: {} }, 0, 5_000_000_000);

/** Returns the URL fragment that opens a position. */
export async function positionLink({ request, recording, index }: ViewPosition): Promise<string> {
  const params = await runParams(request.spec);
  params.set('at', String(request.fromNs));
  params.set('step', String(index));
  return `#inside=n${recording.member}&${params.toString()}`;
}

/** Returns the request and the step that a link names. Throws an Error if one of its values is invalid. */
export async function linkedRecording(address: URL): Promise<Omit<ViewPosition, 'recording'>> {
  const values = runValues(linkParams(address));
  const spec = await specOfLink(address);
  if (spec === null)
    for (const name of ['at', 'seed', 'members', 'clients', 'durationMs', 'bugs', 'knobs', 'iv'])
      values.refuse(name, t`it needs ${'&scenario'}`);
  // Member 0 stands for the leader.
  const memberOf = (text: string): number | undefined =>
    /^(?:on|n?[1-9]\d*)?$/.test(text) ? Number(text.replace(/^o?n/, '')) : undefined;
  const request = recordingFrom(
    spec ?? tour.spec,
    values.parsed('inside', memberOf, t`expected a member, such as ${'n1'}`) ?? 0,
    spec === null ? tour.fromNs : Math.floor(values.timeNs('at', Number.MAX_SAFE_INTEGER) ?? 0),
  );
  const index = values.whole('step', 0, 2 * request.stepsMax) ?? 0;
  return { request: { ...request, stepsMax: request.stepsMax + Math.min(index, request.stepsMax) }, index };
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
    // The clipboard needs a secure origin. Without one, the page's address is the only place for the link.
    if (view.element.closest('dialog') === null) history.replaceState(null, '', link);
    await navigator.clipboard.writeText(link.href);
    copy.textContent = t`\u2713 Link copied`;
  };
  copy.onclick = () => position !== null && void copyLink(position).catch(() => undefined);
  return copy;
}
