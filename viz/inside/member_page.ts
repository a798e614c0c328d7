/**
 * Opens the view inside a member: as a page of its own (`#inside`), or as a dialog over a run. Both can be
 * shared as a link to the page, which holds the run with its forks, the member and the step.
 */
import { button, h } from '../drawing/dom.ts';
import { runParams, specOfLink } from '../live/run_link.ts';
import type { RunModel } from '../model/run_model.ts';
import { linkParams, specOf } from '../model/run_source.ts';
import { t } from '../model/text.ts';
import { prefixHash } from '../model/trace.ts';
import { languageSwitch, logo } from '../page/header.ts';
import { MemberView, record, recordingFrom, type ViewPosition } from './member_view.ts';
import { prefersReducedMotion } from './picture.ts';

/** What `#inside` shows if the link names no run: one put and one get on the leader. */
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
function linkButton(view: MemberView): HTMLElement {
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

/** Builds the page that a link names. Throws an Error with a user-facing message. */
export async function memberPage(address: URL): Promise<HTMLElement> {
  const { request, index } = await linkedRecording(address);
  const recorded = await record(request);
  const view = new MemberView(false);
  const head = h(
    'header',
    { class: 'member-head' },
    h('a', { href: '#', class: 'home', 'aria-label': t`detcd: start page` }, logo()),
    h('h1', {}, t`Inside a member`),
    h('a', { href: '#lesson=wal' }, t`Lesson: the WAL`),
    h('a', { href: '#lesson=mvcc' }, t`Lesson: MVCC`),
    linkButton(view),
    languageSwitch(),
  );
  // The view can take the focus and play only once the page is in the document.
  requestAnimationFrame(() => {
    view.open({ ...recorded, index: Math.min(index, recorded.recording.steps.length - 1) });
    view.focus();
    if (!linkParams(address).has('step') && !prefersReducedMotion()) void view.play();
  });
  return h('div', { class: 'member-page' }, head, h('main', {}, view.element));
}

/** Opens a dialog that shows a member of a run from `fromNs` on. Member 0 stands for the leader. */
export async function openMemberDialog(
  { info, trace }: RunModel,
  member: number,
  fromNs: number,
): Promise<void> {
  const view = new MemberView(false);
  const dialog = h('dialog', {
    class: 'member-page member-dialog',
    'aria-labelledby': 'member-dialog-title',
  });
  dialog.append(
    h(
      'div',
      { class: 'member-head' },
      h('h2', { id: 'member-dialog-title' }, t`Inside a member`),
      h('p', { class: 'quiet' }, t`What you do here forks the run. The run itself does not change.`),
      linkButton(view),
      button('\u00d7', t`Close`, () => dialog.close()),
    ),
    view.element,
  );
  dialog.addEventListener('close', () => dialog.remove());
  dialog.addEventListener('keydown', (event) => event.stopPropagation());
  (document.querySelector('.run') ?? document.body).append(dialog);
  dialog.showModal();
  view.focus();
  try {
    const recorded = await record(recordingFrom(specOf(info), member, fromNs));
    const { steps, sum } = recorded.recording;
    const events = steps[0]?.events ?? 0;
    if (events > trace.length || prefixHash(trace, events) !== sum)
      throw new Error(
        t`This build does not reproduce the run, which was recorded by build ${info.build}, so its state is unknown.`,
      );
    view.open({ ...recorded, index: 0 });
  } catch (error) {
    view.showError(error);
  }
}
