/**
 * What the trace does not say of a member: raft's view of the others, keys with their generations, watchers, leases. The run is run again up to
 * the selected event, in a worker, and the state is read there (look_panel.ts, fetched when somebody first looks).
 */
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { h, replaceChildren } from '../drawing/dom.ts';
import type { Session } from '../drawing/session.ts';
import { workerClass } from '../model/run_source.ts';
import { t } from '../model/text.ts';
import type { LookPanel } from './look_panel.ts';
import { isEtcdMember } from '../model/lanes.ts';

export class InsidePanel {
  readonly element = h('section', { class: 'part inside' });
  private readonly session: Session;
  private look: LookPanel | null = null;

  constructor(session: Session) {
    this.session = session;
  }

  /** For the selected event. `reveal`: it is at the end of what is told of an event, mostly out of sight. */
  update(reveal = false): HTMLElement {
    const { session, element } = this;
    const why = whyNoLook(session.model.info);
    const head = h('h3', {}, t`Inside a member `, h('kbd', {}, 'I'));
    if (why !== null) replaceChildren(element, head, h('p', { class: 'quiet' }, why));
    else if (!session.insideShown) replaceChildren(element, head, this.opener());
    else if (this.look !== null) replaceChildren(element, head, ...this.look.update(reveal));
    else {
      replaceChildren(element, head);
      void this.fetch(reveal);
    }
    return element;
  }

  private async fetch(reveal: boolean): Promise<void> {
    const { LookPanel } = await import('./look_panel.ts');
    this.look ??= new LookPanel(this.session, this.element, () => this.update());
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
      t`Run it again up to here and look at keys, watchers, leases`,
    );
  }

  /** Nobody looks any more. */
  stop(): void {
    this.look?.stop();
  }
}

/** Why a run can't be run again here, in a sentence; null if it can. */
function whyNoLook({ options, lanes }: RunInfo): string | null {
  if (!lanes.some(isEtcdMember))
    return t`These machines run another program than etcd: their lanes have all that it shows.`;
  const { imported, source } = options;
  if (imported !== undefined && imported.length > 0)
    return t`This run was recorded on directories from outside, which the trace does not hold.`;
  if (source !== undefined)
    return t`This run\u2019s scenario is in a file of its own, ${source.file}, which this page does not have.`;
  if (workerClass() === undefined)
    return t`This page is a single file without the simulator. Open the trace in the page that \`detcd view\` serves.`;
  return null;
}
