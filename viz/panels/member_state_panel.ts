/** Fetches a member's internal state from the worker, which replays the run, and renders it. */
import { formatVirtualTime } from '../../sim/base/format_values.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { type Child, h, replaceChildren } from '../drawing/dom.ts';
import type { Session } from '../drawing/session.ts';
import { leasesBody, table, watchesBody } from '../inside/member_tables.ts';
import { specOf, startWorker } from '../model/run_source.ts';
import { plainName, reasonOf, t, translated } from '../model/text.ts';
import { prefixHash } from '../model/trace.ts';
import type {
  GenerationInspection,
  KeyInspection,
  MemberInspection,
  RaftInspection,
  StoreInspection,
} from '../model/member_inspection.ts';
import { facts } from '../drawing/parts.ts';
import { WorkerClient } from '../model/worker_client.ts';

/**
 * Shows a member picker and the chosen member's internal state, which the worker obtains by replaying the
 * run. The panel compares a hash of the replayed events with the displayed trace, to verify that they match.
 */
export class MemberStatePanel {
  private readonly session: Session;
  /** The enclosing section, used for scrolling and focus. */
  private readonly element: HTMLElement;
  private readonly redraw: () => void;
  /** The number of the member that the user chose to inspect, or 0 to inspect the selected event's member. */
  private chosen = 0;
  private readonly body = h('div', { class: 'inside-body' });
  private readonly status = h('p', { class: 'quiet', role: 'status' });
  /** The titles of the collapsed sections. */
  private readonly folded = new Set<string>();

  constructor(session: Session, element: HTMLElement, redraw: () => void) {
    this.session = session;
    this.element = element;
    this.redraw = redraw;
  }

  /**
   * Requests the state at the selected event. The returned elements are filled in when the worker responds.
   */
  update(reveal: boolean): readonly HTMLElement[] {
    const member = this.member();
    this.inspect(member, reveal);
    return [this.chooser(member), this.status, this.body];
  }

  stop(): void {
    inspectionClient.close();
  }

  private chooser(member: number): HTMLElement {
    return h(
      'div',
      { class: 'choices', role: 'group', 'aria-label': t`Member` },
      ...this.session.model.members.map((lane, i) =>
        h(
          'button',
          {
            type: 'button',
            class: 'plain',
            'aria-pressed': String(i + 1 === member),
            onclick: () => {
              this.chosen = i + 1;
              this.redraw();
              this.element.querySelectorAll<HTMLElement>('.choices button')[i]?.focus();
            },
          },
          lane.name,
        ),
      ),
      h(
        'button',
        { type: 'button', class: 'plain', 'aria-label': t`Stop inspecting`, onclick: () => this.close() },
        '\u00d7',
      ),
    );
  }

  private close(): void {
    this.session.showInside(false);
    this.element.querySelector('button')?.focus();
  }

  /**
   * Returns the member to inspect. In order of preference, that is the user's choice, the selected event's
   * member, the leader, or member 1.
   */
  private member(): number {
    const { model, selected } = this.session;
    if (this.chosen > 0) return this.chosen;
    const lane = model.trace.lanes[selected];
    const own = model.members.findIndex(({ id }) => id === lane);
    if (own >= 0) return own + 1;
    for (const { id } of model.members) {
      const { leader } = model.facts.stateAt(id, selected);
      if (leader !== null && leader > 0) return leader;
    }
    return 1;
  }

  private inspect(member: number, reveal: boolean): void {
    const { model, selected } = this.session;
    const atNs = model.trace.timesNs[selected] as number;
    this.status.textContent = t`replaying the run up to ${formatVirtualTime(atNs)}`;
    this.body.classList.add('stale');
    const inspected = inspectionClient.sendLatest({ type: 'look', spec: specOf(model.info), member, atNs });
    void inspected.catch(reasonOf).then((result) => {
      const isOutdated = inspectionClient.isBusy || this.session.selected !== selected;
      if (result === null || isOutdated) return;
      this.body.classList.remove('stale');
      this.show(result);
      if (reveal) this.element.scrollIntoView();
    });
  }

  private show(result: MemberInspection | string): void {
    if (typeof result === 'string') {
      this.status.textContent = t`Could not replay the run: ${result}`;
      replaceChildren(this.body);
      return;
    }
    const { trace, info } = this.session.model;
    const same = result.events <= trace.length && prefixHash(trace, result.events) === result.sum;
    if (!same) {
      this.status.textContent = t`This build does not reproduce the run, which was recorded by build ${info.build}, so its state is unknown.`;
      replaceChildren(this.body);
      return;
    }
    this.status.textContent = describeMoment(result);
    replaceChildren(
      this.body,
      ...stateSections(result, info).map((part) => this.part(part.title, part.body)),
    );
  }

  private part(title: string, body: readonly Child[]): HTMLElement {
    const details = h('details', { open: !this.folded.has(title) }, h('summary', {}, title), ...body);
    details.addEventListener('toggle', () => {
      if (details.open) this.folded.delete(title);
      else this.folded.add(title);
    });
    return details;
  }
}

function describeMoment({ requestedNs, atNs, member, process }: MemberInspection): string {
  const name = `n${member}`;
  const state = {
    up: t`${name} runs`,
    paused: t`${name} is paused`,
    starting: t`${name} is starting`,
    down: t`${name} is down`,
  }[process];
  const place = t`${state}, after all events at ${formatVirtualTime(atNs)}`;
  if (atNs >= requestedNs) return place;
  return t`${place}: the workload ended here, and the recovery phase is not replayed`;
}

/** Shared by all panels, because each worker and its simulated clusters use a lot of memory. */
const inspectionClient = new WorkerClient(startWorker);

// --- Rendering a member's state

interface StateSection {
  readonly title: string;
  readonly body: readonly Child[];
}

/** Renders a section each for Raft, keys, watchers and leases. */
function stateSections(state: MemberInspection, info: RunInfo): readonly StateSection[] {
  const { raft, store, watches, leases } = state;
  const sections: StateSection[] = [];
  if (raft !== null) sections.push({ title: 'Raft', body: raftBody(raft, info) });
  if (store !== null) sections.push({ title: t`Keys (${count(store.keyCount)})`, body: keysBody(store) });
  if (watches !== null) sections.push({ title: t`Watchers`, body: watchesBody(watches) });
  if (leases !== null)
    sections.push({ title: t`Leases (${count(leases.list.length)})`, body: leasesBody(leases) });
  return sections;
}

const count = (value: number): string => value.toLocaleString('en-US');
const memberName = (member: number): string => (member === 0 ? t`none` : `n${member}`);

function raftBody(raft: RaftInspection, { options }: RunInfo): Child[] {
  const names = (members: readonly number[]): string => members.map(memberName).join(' ');
  const body: Child[] = [
    facts([
      [t`role`, translated(plainName(raft.role))],
      [t`term`, String(raft.term)],
      [t`voted for`, memberName(raft.vote)],
      [t`leader`, raft.leader === 0 ? t`unknown` : memberName(raft.leader)],
      [t`commit, applied`, t`${raft.commit}, ${raft.applied} of ${raft.last}`],
      [
        t`voters`,
        names(raft.voters) + (raft.outgoing.length > 0 ? t` and ${names(raft.outgoing)}, joint` : ''),
      ],
      ...(raft.learners.length > 0 ? ([[t`learners`, names(raft.learners)]] as const) : []),
      ...(raft.transferee > 0 ? ([[t`transferring to`, memberName(raft.transferee)]] as const) : []),
    ]),
  ];
  if (raft.progress.length === 0) return body;
  const rows = raft.progress.map((one) => [
    memberName(one.member) + (one.learner ? t` (learner)` : ''),
    one.state + (one.paused ? t`, paused` : ''),
    String(one.match),
    String(one.next),
    String(one.inflight),
    one.recentActive ? t`yes` : t`no`,
  ]);
  body.push(
    h('h4', {}, t`Replication progress of ${options.members === 1 ? t`itself` : t`each member`}`),
    table([t`member`, t`state`, t`match`, t`next`, t`in flight`, t`active`], rows),
  );
  return body;
}

const revisionsMax = 12;

/** Lists the store's keys with their generations and stored revisions. */
function keysBody(store: StoreInspection): Child[] {
  const { revision, compacted, compactionDone, keyCount, keys } = store;
  const progress =
    compactionDone < 0 ? t`; no removals yet` : t`; its removals are done up to ${compactionDone}`;
  const done = compactionDone < compacted ? progress : '';
  const rest = keyCount - keys.length;
  return [
    facts([
      [t`revision`, String(revision)],
      [t`compacted at`, compacted < 0 ? t`never` : `${compacted}${done}`],
    ]),
    h('ul', { class: 'keys-look' }, ...keys.map(keyItem)),
    rest > 0 ? h('p', { class: 'quiet' }, t`and ${rest.toLocaleString('en-US')} more keys`) : null,
  ];
}

function keyItem({ key, now, generations }: KeyInspection): HTMLElement {
  const lease = now === undefined || now.lease === '' ? '' : t`, lease ${now.lease}`;
  const text = now === undefined ? t`deleted` : t`version ${now.version}, created at ${now.created}${lease}`;
  return h(
    'li',
    {},
    h('span', { class: 'key-name' }, key),
    now === undefined ? null : h('span', { class: 'key-value' }, `= ${now.value}`),
    h('span', { class: 'quiet' }, text),
    h('span', { class: 'generations' }, ...generations.map(generation)),
  );
}

function generation({ revisions, ended }: GenerationInspection): HTMLElement {
  const shown = revisions.slice(-revisionsMax);
  const more = revisions.length - shown.length;
  const cells = shown.map((revision, i) => {
    const tombstone = ended && i === shown.length - 1;
    return h(
      'span',
      { class: tombstone ? 'revision tombstone' : 'revision', title: tombstone ? t`tombstone` : t`put` },
      tombstone ? `\u2020${revision}` : revision,
    );
  });
  return h(
    'span',
    { class: 'generation' },
    more > 0 ? h('span', { class: 'quiet' }, t`${more} before`) : null,
    ...cells,
  );
}
