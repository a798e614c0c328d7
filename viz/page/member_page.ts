/** The view inside a member as a page of its own. */
import { h } from '../drawing/dom.ts';
import { linkButton, linkedRecording } from '../inside/member_link.ts';
import { MemberView, record } from '../inside/member_view.ts';
import { prefersReducedMotion } from '../inside/picture.ts';
import { runValues } from '../model/address_values.ts';
import { linkParams } from '../model/run_source.ts';
import { t } from '../model/text.ts';
import { languageSwitch, logo } from './header.ts';

/** Builds the page that a link names. Throws an Error with a user-facing message. */
export async function memberPage(address: URL): Promise<HTMLElement> {
  const { request, index } = await linkedRecording(address);
  const recorded = await record(request);
  runValues(linkParams(address)).whole('step', 0, recorded.recording.steps.length - 1);
  const view = new MemberView();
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
    view.open({ ...recorded, index });
    view.focus();
    if (!linkParams(address).has('step') && !prefersReducedMotion()) void view.play();
  });
  return h('div', { class: 'member-page' }, head, h('main', {}, view.element));
}
