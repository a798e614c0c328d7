/**
 * The panel beside the lanes. With nothing selected it tells of the run as a whole: promises, numbers, disks, goals, what was done; else of the
 * selected event (event_panel.ts) and, if asked, of a member's memory (inside_panel.ts).
 */
import { Kind } from '../../sim/trace/kinds.ts';
import { knobText, momentText } from '../../sim/base/moment_text.ts';
import type { DamagedMember, RunInfo } from '../../sim/trace/run_info.ts';
import { h, replaceChildren } from '../drawing/dom.ts';
import { manyEvents } from '../drawing/frame.ts';
import type { Session } from '../drawing/session.ts';
import {
  countWords,
  later,
  plainName,
  t,
  translated,
  translatedMessage,
  translatedGuarantee,
} from '../model/text.ts';
import { eventPanel } from './event_panel.ts';
import { InsidePanel } from './inside_panel.ts';
import { facts, jump, section } from './parts.ts';
import type { CheckResult } from '../../sim/trace/violation.ts';

const beginsAfterMs = 300;

/** The right-hand panel (a sheet at the bottom on small screens): the run as a whole, or the selected event. */
export class Inspector {
  readonly element: HTMLElement;
  private readonly body = h('div', { class: 'inspector-body' });
  private readonly session: Session;
  private readonly go: (event: number) => void;
  private readonly inside: InsidePanel;
  private returnTo: Element | null = null;

  /** `name` tells it from another one on the page. */
  constructor(session: Session, go: (event: number) => void, name = t`Inspector`) {
    this.session = session;
    this.go = go;
    this.inside = new InsidePanel(session);
    this.element = h(
      'aside',
      { class: 'inspector', 'aria-label': name, tabindex: 0 },
      h('h2', { class: 'unseen' }, name),
      this.body,
    );
    session.onChange((change) => {
      if (change === 'rest' || change === 'selection') this.render();
      else if (change === 'cone') this.renderInPlace();
      else if (change === 'inside' && session.selected >= 0) this.inside.update(true);
    });
    this.render();
    // Beside a long run's first picture it would make one long task of the page's first layout.
    this.body.hidden = session.model.trace.length >= manyEvents;
    if (this.body.hidden) setTimeout(() => this.element.isConnected && this.begin(), beginsAfterMs);
    else this.begin();
  }

  private begin(): void {
    const { session } = this;
    this.body.hidden = false;
    if (session.model.info.verdict.violations.length === 0) return;
    // Without it the violation's own sentence remains.
    import('./why.ts').then(({ whyPanel }) => this.body.before(whyPanel(session))).catch(() => undefined);
  }

  close(): void {
    this.inside.stop();
  }

  /** Gives the keyboard to what is told of the selection. */
  enter(): void {
    this.returnTo = document.activeElement;
    this.element.focus();
  }

  /** Gives the keyboard back to where it came from; false if it is elsewhere. */
  leave(): boolean {
    if (!this.element.contains(document.activeElement)) return false;
    const { returnTo } = this;
    const back = returnTo instanceof HTMLElement && returnTo.isConnected && returnTo !== document.body;
    if (back) returnTo.focus({ preventScroll: true });
    else (document.activeElement as HTMLElement).blur();
    return true;
  }

  /** The same event, told anew: what one reads, and where the keyboard is, stay where they are. */
  private renderInPlace(): void {
    const top = this.body.scrollTop;
    const buttons = [...this.body.querySelectorAll('button')];
    const focused = document.activeElement;
    const label = focused?.closest('.inspector-body') === this.body ? focused.closest('section') : null;
    const title = label?.querySelector('h3')?.textContent;
    this.render();
    this.body.scrollTop = top;
    if (title === undefined || buttons.length === 0) return;
    const part = [...this.body.querySelectorAll('section')].find(
      (each) => each.querySelector('h3')?.textContent === title,
    );
    part?.querySelector('button')?.focus({ preventScroll: true });
  }

  private render(): void {
    const { session } = this;
    const panel =
      session.selected < 0 ? runPanel(session, this.go) : eventPanel(session, this.go, this.inside.update());
    replaceChildren(this.body, ...panel);
    this.body.scrollTop = 0;
    this.element.classList.toggle('has-selection', session.selected >= 0);
  }
}

/** What was promised and whether it held, what happened, and what the scenario set out to reach. */
function runPanel(session: Session, go: (event: number) => void): HTMLElement[] {
  const { info, flags } = session.model;
  const { summary, verdict } = info;
  // What broke is what one has come for.
  const broken = (check: CheckResult): number => (check.status === 'violated' ? 0 : 1);
  const checks = verdict.checks.toSorted((a, b) => broken(a) - broken(b)).map(checkItem);
  const goals = info.sometimes.map(({ goal, reached }) =>
    h(
      'li',
      { class: reached ? 'goal reached' : 'goal' },
      h('span', { class: 'mark', 'aria-hidden': 'true' }, reached ? '\u2713' : '\u25cb'),
      h('span', {}, translated(goal), h('span', { class: 'quiet' }, reached ? '' : t` (not in this run)`)),
    ),
  );
  const { trace } = session.model;
  const done = (event: number): boolean => trace.kinds[event] === Kind.fault;
  const story = flags.filter(({ kind, event }) => kind !== 'note' || done(event)).slice(0, 60);
  return [
    section(
      t`Promises`,
      checks.length > 0
        ? h('ul', { class: 'checks' }, ...checks)
        : h('p', {}, session.live ? t`They are checked when the run is finished.` : t`None were checked.`),
    ),
    section(
      t`Run`,
      facts([
        [
          t`operations`,
          t`${countWords(summary.operations.ok)} ok, ${countWords(summary.operations.fail)} failed, ${countWords(summary.operations.unknown)} unknown`,
        ],
        [
          t`messages`,
          t`${countWords(summary.messages.sent)} sent, ${countWords(summary.messages.dropped)} lost`,
        ],
        [t`elections`, countWords(summary.elections)],
        [t`crashes`, countWords(summary.crashes)],
        [t`revision`, countWords(summary.revision)],
        [t`events`, countWords(session.model.trace.length)],
        [t`bugs on`, info.options.bugs.length > 0 ? info.options.bugs.join(', ') : t`none`],
        [t`own bounds`, knobText(info.options.knobs) || t`none`],
        [t`digest`, h('code', {}, info.digest)],
        [t`build`, h('code', {}, info.build)],
      ]),
    ),
    ...damageSections(info),
    ...(goals.length > 0 ? [section(t`Goals of the scenario`, h('ul', { class: 'goals' }, ...goals))] : []),
    section(
      t`What was done`,
      ...story.map((flag) =>
        jump(
          translatedMessage(flag.description) || translated(flag.words),
          momentText(Math.round(flag.atNs / 1e6) * 1e6),
          () => go(flag.event),
        ),
      ),
      story.length === 0
        ? h('p', { class: 'quiet' }, session.live ? t`Nothing yet.` : t`Nothing: all went well by itself.`)
        : null,
    ),
  ];
}

const statusMarks = { passed: '\u2713', violated: '\u2717', unknown: '?', 'not guaranteed': '\u2013' } as const;

function checkItem(check: CheckResult): HTMLElement {
  return h(
    'li',
    { class: `check ${check.status.replace(' ', '-')}` },
    h('span', { class: 'mark', 'aria-hidden': 'true' }, statusMarks[check.status]),
    h(
      'div',
      {},
      h('strong', {}, check.id),
      h('span', { class: 'status' }, translated(check.status)),
      h('p', {}, translatedGuarantee(check)),
      h('p', { class: 'quiet' }, translatedMessage(check.detail)),
    ),
  );
}

const copyWords: Readonly<Record<DamagedMember['copy'], string>> = {
  repaired: later('whole again'),
  damaged: later('damaged, and the member notices'),
  forgetful: later('may lack what it acknowledged'),
};

/** What disk faults did to the members' copies, and what broke that nobody promised on such disks. */
function damageSections({ verdict, options, lanes }: RunInfo): HTMLElement[] {
  const { damage } = verdict;
  const sections: HTMLElement[] = [];
  if (damage !== undefined) {
    const lost =
      damage.safetyLostNs < 0
        ? t`never more than a minority of the copies was bad`
        : t`from ${momentText(damage.safetyLostNs)} on so many copies may have forgotten that Raft promises nothing`;
    sections.push(
      section(
        t`Disks`,
        h('p', {}, lost),
        facts(
          damage.members.map(({ member, faults, copy }) => [
            lanes[member]?.name ?? '',
            `${faults.map(plainName).join(', ')}: ${translated(copyWords[copy])}`,
          ]),
        ),
        damage.availabilityLost
          ? h('p', { class: 'quiet' }, t`At some time too few members could go on to make a quorum.`)
          : null,
        damage.expected.length === 0 ? null : h('h4', {}, t`broke, and was not promised`),
        ...damage.expected
          .slice(0, 12)
          .map(({ atNs, ...description }) =>
            h(
              'p',
              { class: 'expected' },
              h('span', { class: 'quiet' }, `${momentText(atNs)} `),
              translatedMessage(description),
            ),
          ),
      ),
    );
  }
  if (options.imported !== undefined && options.imported.length > 0) {
    sections.push(
      section(
        t`Started on imported directories`,
        facts(
          options.imported.map(({ member, cluster, files, bytes, crc32c }) => [
            t`member ${member}`,
            t`cluster ${cluster}, ${files} files, ${bytes.toLocaleString('en-US')} bytes, crc ${crc32c}`,
          ]),
        ),
      ),
    );
  }
  return sections;
}

const width = { usual: 340, min: 240, max: 760, step: 24 };

/** Between the lanes and the inspector: makes it wider or narrower, by pointer or by the arrow keys. A double click makes it as it was. */
export function splitter(): HTMLElement {
  const element = h('div', {
    class: 'splitter',
    role: 'separator',
    tabindex: 0,
    'aria-orientation': 'vertical',
    'aria-label': t`Width of the inspector`,
    'aria-valuemin': width.min,
    'aria-valuemax': width.max,
  });
  let now = width.usual;
  const set = (pixels: number): void => {
    now = Math.round(Math.min(width.max, Math.max(width.min, pixels)));
    element.setAttribute('aria-valuenow', String(now));
    element.parentElement?.style.setProperty('--inspector-width', `${now}px`);
  };
  element.setAttribute('aria-valuenow', String(now));
  element.addEventListener('pointerdown', (event) => element.setPointerCapture(event.pointerId));
  element.addEventListener('pointermove', (event) => {
    if (element.hasPointerCapture(event.pointerId)) set(innerWidth - event.clientX);
  });
  element.addEventListener('dblclick', () => set(width.usual));
  element.addEventListener('keydown', (event) => {
    const steps = event.key === 'ArrowLeft' ? 1 : event.key === 'ArrowRight' ? -1 : 0;
    if (steps === 0) return;
    event.preventDefault();
    event.stopPropagation();
    set(now + steps * width.step);
  });
  return element;
}
