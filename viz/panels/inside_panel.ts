/**
 * The inspector section for member state that the trace does not record: replication progress, keys, watchers
 * and leases. A worker replays the run up to the selected event to read it. member_state_panel.ts renders it
 * and is loaded on first use.
 */
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { h, replaceChildren } from '../drawing/dom.ts';
import type { Session } from '../drawing/session.ts';
import { workerClass } from '../model/run_source.ts';
import { t } from '../model/text.ts';
import type { MemberStatePanel } from './member_state_panel.ts';
import { isEtcdMember } from '../model/lanes.ts';

export class InsidePanel {
  readonly element = h('section', { class: 'part inside' });
  private readonly session: Session;
  private panel: MemberStatePanel | null = null;

  constructor(session: Session) {
    this.session = session;
    this.element.hidden = !session.model.info.lanes.some(isEtcdMember);
  }

  /** Renders the section for the selected event. With `reveal`, also scrolls it into view. */
  update(reveal = false): HTMLElement {
    const { session, element } = this;
    if (element.hidden) return element;
    const why = whyNotInspectable(session.model.info);
    const head = h('h3', {}, t`Inside a member `, h('kbd', {}, 'I'));
    if (why !== null) replaceChildren(element, head, h('p', { class: 'quiet' }, why));
    else if (!session.insideShown) replaceChildren(element, head, this.opener(), this.stepper());
    else if (this.panel !== null) replaceChildren(element, head, ...this.panel.update(reveal));
    else {
      replaceChildren(element, head);
      void this.fetch(reveal);
    }
    return element;
  }

  private async fetch(reveal: boolean): Promise<void> {
    const { MemberStatePanel } = await import('./member_state_panel.ts');
    this.panel ??= new MemberStatePanel(this.session, this.element, () => this.update());
    if (!this.session.insideShown) return;
    this.update(reveal);
    if (reveal) this.element.querySelector<HTMLElement>('.choices button')?.focus();
  }

  private opener(): HTMLElement {
    return h(
      'button',
      {
        type: 'button',
        class: 'plain wide',
        onclick: () => {
          this.session.showInside(true);
          this.element.querySelector<HTMLElement>('.choices button')?.focus();
        },
      },
      t`Replay to here and inspect keys, watchers, leases`,
    );
  }

  /** A button that opens the view inside the selected event's member, or else inside the leader. */
  private stepper(): HTMLElement {
    const open = async (): Promise<void> => {
      const { model, selected } = this.session;
      const { openMemberDialog } = await import('../inside/member_dialog.ts');
      const lane = model.info.lanes.find(({ id }) => id === model.trace.lanes[selected]);
      const member = lane !== undefined && isEtcdMember(lane) ? lane.id : 0;
      await openMemberDialog(model, member, Math.max(0, (model.trace.timesNs[selected] ?? 0) - 1));
    };
    return h(
      'button',
      { type: 'button', class: 'plain wide inside-steps', onclick: () => void open() },
      t`Step through its log, store and disk from here`,
    );
  }

  /** Stops the web worker that replays the run for this section. */
  stop(): void {
    this.panel?.stop();
  }
}

/** Returns the reason why members cannot be inspected in this run, or null if they can. */
function whyNotInspectable({ options }: RunInfo): string | null {
  const { imported, source } = options;
  if (imported !== undefined && imported.length > 0)
    return t`This run started on imported directories, which the trace does not contain.`;
  if (options.etcd !== undefined) return t`The members of upstream etcd cannot be inspected.`;
  if (source !== undefined)
    return t`This run uses a scenario file, ${source.file}, that the viewer does not have.`;
  if (workerClass() === undefined)
    return t`This standalone viewer has no simulator. Open the trace with \`detcd view\`.`;
  return null;
}
