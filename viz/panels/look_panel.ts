/** A look into a member's memory: asked of the worker, which runs the run again up to there, and told in words and tables. */
import { durationText } from '../../sim/faults/fault.ts';
import { momentText } from '../../sim/base/moment_text.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { type Child, h, replaceChildren } from '../drawing/dom.ts';
import type { Session } from '../drawing/session.ts';
import { memberStateAt } from '../model/members.ts';
import { workerClass } from '../model/run_source.ts';
import { plainName, t, translated, translatedMessage } from '../model/text.ts';
import { prefixSum } from '../model/trace.ts';
import type {
  GenerationLook,
  KeyLook,
  LeasesLook,
  LookRequest,
  MemberLook,
  RaftLook,
  StoreLook,
  WatcherLook,
  WatchesLook,
  WorkerMessage,
} from '../model/worker_protocol.ts';
import { facts } from './parts.ts';

/** The panel of a look into a member: whose, whether the run was repeated, and what is there. A sum over the events says whether it is the same run. */
export class LookPanel {
  private readonly session: Session;
  /** What is scrolled to, and where the keyboard stays. */
  private readonly element: HTMLElement;
  private readonly redraw: () => void;
  /** The member that was chosen by hand; 0: the selected event's own. */
  private chosen = 0;
  private readonly body = h('div', { class: 'inside-body' });
  private readonly status = h('p', { class: 'quiet', role: 'status' });
  /** Parts that are folded, by their titles. */
  private readonly folded = new Set<string>();

  constructor(session: Session, element: HTMLElement, redraw: () => void) {
    this.session = session;
    this.element = element;
    this.redraw = redraw;
  }

  /** For the selected event: asks anew, and is told later. */
  update(reveal: boolean): readonly HTMLElement[] {
    const member = this.member();
    this.ask(member, reveal);
    return [this.chooser(member), this.status, this.body];
  }

  stop(): void {
    lookSource.close();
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
        { type: 'button', class: 'plain', 'aria-label': t`Look inside no more`, onclick: () => this.close() },
        '\u00d7',
      ),
    );
  }

  private close(): void {
    this.session.showInside(false);
    this.element.querySelector('button')?.focus();
  }

  /** The chosen one, else that of the selected event, else who leads then, else the first. */
  private member(): number {
    const { model, selected } = this.session;
    if (this.chosen > 0) return this.chosen;
    const lane = model.trace.lanes[selected];
    const own = model.members.findIndex(({ id }) => id === lane);
    if (own >= 0) return own + 1;
    for (const { id } of model.members) {
      const { role } = memberStateAt(model.trace, model.lives.get(id), model.progress.get(id), selected);
      if (role !== undefined && role.leader > 0) return role.leader;
    }
    return 1;
  }

  private ask(member: number, reveal: boolean): void {
    const { model, selected } = this.session;
    const atNs = model.trace.timesNs[selected] as number;
    this.status.textContent = t`running the scenario again up to ${momentText(atNs)}`;
    this.body.classList.add('stale');
    lookSource.ask(lookRequest(model.info, member, atNs), (answer) => {
      if (this.session.selected !== selected) return;
      this.body.classList.remove('stale');
      this.show(answer);
      if (reveal) this.element.scrollIntoView();
    });
  }

  private show(answer: MemberLook | string): void {
    if (typeof answer === 'string') {
      this.status.textContent = t`It can\u2019t be run again here: ${answer}`;
      replaceChildren(this.body);
      return;
    }
    const { trace, info } = this.session.model;
    const same = answer.events <= trace.length && prefixSum(trace, answer.events) === answer.sum;
    if (!same) {
      this.status.textContent = t`This build does not repeat the recorded run (it was recorded by build ${info.build}), so its state is not known.`;
      replaceChildren(this.body);
      return;
    }
    this.status.textContent = placeWords(answer);
    replaceChildren(this.body, ...lookSections(answer, info).map((part) => this.part(part.title, part.body)));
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

function placeWords({ askedNs, atNs, member, process }: MemberLook): string {
  const name = `n${member}`;
  const state = {
    up: t`${name} runs`,
    paused: t`${name} is paused`,
    starting: t`${name} is starting`,
    down: t`${name} is down`,
  }[process];
  const place = t`${state}, with all events of ${momentText(atNs)}`;
  if (atNs >= askedNs) return place;
  return t`${place}: the load ended there; after that the world is healed and read, which is not run again`;
}

interface Question {
  readonly request: LookRequest;
  readonly answer: (look: MemberLook | string) => void;
}

/** Asks the worker what is in members' memories. One question is under way at a time, and of those that wait only the last counts. */
class LookSource {
  private worker: Worker | null = null;
  private asked: Question | null = null;
  private next: Question | null = null;

  /** The look, or a sentence that says why there is none. A question that a later one overtakes is never answered. */
  ask(request: LookRequest, answer: Question['answer']): void {
    const question = { request, answer };
    if (this.asked !== null) this.next = question;
    else this.send(question);
  }

  close(): void {
    this.worker?.terminate();
    this.worker = null;
    this.asked = null;
    this.next = null;
  }

  private send(question: Question): void {
    const worker = this.worker ?? this.start();
    if (worker === null) {
      question.answer(t`the worker that runs scenarios could not be started`);
      return;
    }
    this.asked = question;
    worker.postMessage(question.request, []);
  }

  private start(): Worker | null {
    const Made = workerClass();
    if (Made === undefined) return null;
    const worker = new Made();
    worker.addEventListener('message', ({ data }: MessageEvent<WorkerMessage>) => {
      if (data.type === 'look') this.heard(data);
      else if (data.type === 'error') this.heard(translatedMessage(data.error));
    });
    worker.addEventListener('error', (event) => {
      this.heard(event.message || t`the worker that runs scenarios could not be started`);
    });
    this.worker = worker;
    return worker;
  }

  private heard(answer: MemberLook | string): void {
    const { asked, next } = this;
    this.asked = null;
    this.next = null;
    if (next === null) asked?.answer(answer);
    else this.send(next);
  }
}

/** One for the page: a world in memory is large, and so is the worker. */
const lookSource = new LookSource();

function lookRequest(info: RunInfo, member: number, atNs: number): LookRequest {
  const { members, clients, durationMs, bugs, load, knobs = {} } = info.options;
  return {
    type: 'look',
    spec: {
      scenario: info.scenario,
      seed: info.seed,
      options: { members, clients, durationMs, bugs, knobs, ...(load === undefined ? {} : { load }) },
      faultSchedule: info.faultSchedule,
    },
    member,
    atNs,
  };
}

// --- in words and tables

interface LookSection {
  readonly title: string;
  readonly body: readonly Child[];
}

/** A member's state in words, a part for each thing that it keeps. */
function lookSections(look: MemberLook, info: RunInfo): readonly LookSection[] {
  const { raft, store, watches, leases } = look;
  const sections: LookSection[] = [];
  if (raft !== null) sections.push({ title: 'Raft', body: raftBody(raft, info) });
  if (store !== null) sections.push({ title: t`Keys (${count(store.keyCount)})`, body: keysBody(store) });
  if (watches !== null) sections.push({ title: t`Watchers`, body: watchesBody(watches) });
  if (leases !== null)
    sections.push({ title: t`Leases (${count(leases.list.length)})`, body: leasesBody(leases) });
  return sections;
}

const count = (value: number): string => value.toLocaleString('en-US');
const memberName = (member: number): string => (member === 0 ? t`none` : `n${member}`);
const quiet = (words: string): HTMLElement => h('p', { class: 'quiet' }, words);

/** Rows of texts under headings, in a box that scrolls by itself where it is too wide. */
function table(headings: readonly string[], rows: readonly (readonly Child[])[]): HTMLElement {
  return h(
    'div',
    { class: 'look-table', tabindex: 0, role: 'group', 'aria-label': headings.join(', ') },
    h(
      'table',
      {},
      h('thead', {}, h('tr', {}, ...headings.map((heading) => h('th', { scope: 'col' }, heading)))),
      h('tbody', {}, ...rows.map((cells) => h('tr', {}, ...cells.map((cell) => h('td', {}, cell))))),
    ),
  );
}

function raftBody(raft: RaftLook, { options }: RunInfo): Child[] {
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
      ...(raft.transferee > 0 ? ([[t`hands over to`, memberName(raft.transferee)]] as const) : []),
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
    h('h4', {}, t`What the leader knows of ${options.members === 1 ? t`itself` : t`each member`}`),
    table([t`member`, t`state`, t`match`, t`next`, t`in flight`, t`heard`], rows),
  );
  return body;
}

function watchesBody({ synced, unsynced, victims, streams }: WatchesLook): Child[] {
  if (synced.length + unsynced.length + victims.length === 0) return [quiet(t`no watchers here`)];
  const group = (title: string, meaning: string, watchers: readonly WatcherLook[]): Child[] => [
    h('h4', {}, `${title} (${watchers.length}): ${meaning}`),
    watchers.length === 0 ? null : watcherTable(watchers, streams),
  ];
  return [
    ...group(t`synced`, t`get each change as it happens`, synced),
    ...group(t`unsynced`, t`read old revisions first`, unsynced),
    ...group(t`victims`, t`their stream had no room; their events wait`, victims),
  ];
}

function watcherTable(watchers: readonly WatcherLook[], streams: WatchesLook['streams']): HTMLElement {
  return table(
    [t`stream`, t`id`, t`range`, t`from`, t`next`, t`waiting`],
    watchers.map(({ stream, id, range, start, next }) => [
      String(stream),
      String(id),
      range,
      start === 0 ? t`now` : String(start),
      String(next),
      String(streams[stream - 1]?.answers ?? 0),
    ]),
  );
}

function leasesBody({ primary, list }: LeasesLook): Child[] {
  if (list.length === 0) return [quiet(t`no leases`)];
  return [
    quiet(
      primary
        ? t`Their time runs here: this member leads.`
        : t`Only the leader measures their time; what is left is not known here.`,
    ),
    table(
      [t`lease`, t`granted`, t`left`, t`keys`],
      list.map(({ id, grantedSeconds, leftMs, keys }) => [
        id,
        `${grantedSeconds} s`,
        leftMs === null ? '\u2013' : leftMs <= 0 ? t`expired` : durationText(leftMs * 1e6),
        keys.join(', '),
      ]),
    ),
  ];
}

const revisionsMax = 12;

/** The store's keys, each with its generations and the revisions that are stored of them. */
function keysBody(store: StoreLook): Child[] {
  const { revision, compacted, compactionDone, keyCount, keys } = store;
  const done = compactionDone < compacted ? t`; its removals are done up to ${compactionDone}` : '';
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

function keyItem({ key, now, generations }: KeyLook): HTMLElement {
  const lease = now === undefined || now.lease === '' ? '' : t`, lease ${now.lease}`;
  const words = now === undefined ? t`deleted` : t`version ${now.version}, created at ${now.created}${lease}`;
  return h(
    'li',
    {},
    h('span', { class: 'key-name' }, key),
    now === undefined ? null : h('span', { class: 'key-value' }, `= ${now.value}`),
    h('span', { class: 'quiet' }, words),
    h('span', { class: 'generations' }, ...generations.map(generation)),
  );
}

function generation({ revisions, ended }: GenerationLook): HTMLElement {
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
