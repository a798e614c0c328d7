/** The view inside a member as a page of its own. */
import { h } from '../drawing/dom.ts';
import { followInAddress, linkButton, linkedRecording } from '../inside/member_link.ts';
import { MemberView, record } from '../inside/member_view.ts';
import { prefersReducedMotion } from '../inside/picture.ts';
import { pageAddress } from '../model/address.ts';
import { t } from '../model/text.ts';
import { languageSwitch, logo } from './header.ts';

/** Builds the page that a link names. Throws an Error with a user-facing message. */
export async function memberPage(address: URL): Promise<HTMLElement> {
  const recorded = await record(await linkedRecording(address));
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
    // The user may have navigated away in the meantime.
    if (!view.element.isConnected) return;
    const index = pageAddress.values.whole('step', 0, recorded.recording.steps.length - 1);
    view.open({ ...recorded, index: index ?? 0 });
    followInAddress(view);
    view.focus();
    if (index === undefined && !prefersReducedMotion()) void view.play();
  });
  return h('div', { class: 'member-page' }, head, h('main', {}, view.element));
}
