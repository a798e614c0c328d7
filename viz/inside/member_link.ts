/**
 * Links to the view inside a member (`#inside`). A link holds the run with its forks, the member and the
 * step.
 */
import { h } from '../drawing/dom.ts';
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

/** Returns the request and the step that a link names. Throws an Error if its fault schedule is corrupt. */
export async function linkedRecording(address: URL): Promise<Omit<ViewPosition, 'recording'>> {
  const params = linkParams(address);
  const whole = (name: string): number =>
    Math.max(0, Math.floor(Number(params.get(name)?.replace(/^n/, '')))) || 0;
  const spec = await specOfLink(address);
  const index = whole('step');
  const request = recordingFrom(
    spec ?? tour.spec,
    whole('inside'),
    spec === null ? tour.fromNs : whole('at'),
  );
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
