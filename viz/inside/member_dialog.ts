/** The view inside a member as a dialog over a run's page. */
import { button, h, replaceChildren } from '../drawing/dom.ts';
import type { RunModel } from '../model/run_model.ts';
import { specOf } from '../model/run_source.ts';
import { t } from '../model/text.ts';
import { prefixHash } from '../model/trace.ts';
import { linkButton } from './member_link.ts';
import { leasesBody, watchesBody } from './member_tables.ts';
import { MemberView, record, recordingFrom } from './member_view.ts';
import '../style/live.css';

/** Lists the watchers and the leases of the step that the view shows. It is hidden while there are none. */
function watchesAndLeases(view: MemberView): HTMLElement {
  const element = h('aside', {
    class: 'member-clients',
    'aria-label': t`Watchers and leases`,
    tabindex: 0,
    hidden: true,
  });
  const { onMove } = view;
  view.onMove = (position) => {
    onMove(position);
    const { steps } = position.recording;
    const { watches = null, leases = null } = steps[position.index] ?? {};
    // It stays for the whole recording, so that the picture keeps its size.
    element.hidden = !steps.some(
      (step) => (step.leases?.list.length ?? 0) + (step.watches?.streams.length ?? 0) > 0,
    );
    replaceChildren(
      element,
      h('h3', {}, t`Watchers`),
      ...(watches === null ? [] : watchesBody(watches)),
      h('h3', {}, t`Leases (${leases?.list.length ?? 0})`),
      ...(leases === null ? [] : leasesBody(leases)),
    );
  };
  return element;
}

/** Opens a dialog that shows a member of a run from `fromNs` on. Member 0 stands for the leader. */
export async function openMemberDialog(
  { info, trace }: RunModel,
  member: number,
  fromNs: number,
): Promise<void> {
  const view = new MemberView();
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
    h('div', { class: 'member-with-clients' }, view.element, watchesAndLeases(view)),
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
