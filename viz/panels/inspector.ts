/**
 * The inspector. With nothing selected, it shows the run: its summary and chapters (run_summary.ts), checks,
 * statistics, disk damage and goals. Otherwise it shows the selected event (event_panel.ts) and, on request,
 * a member's state (inside_panel.ts).
 */
import { formatVirtualTime } from '../../sim/base/format_values.ts';
import type { DamagedMember, RunInfo } from '../../sim/trace/run_info.ts';
import { type Child, h, replaceChildren } from '../drawing/dom.ts';
import { manyEvents } from '../drawing/frame.ts';
import type { Session } from '../drawing/session.ts';
import {
  translatable,
  plainName,
  t,
  translated,
  translatedMessage,
  translatedGuarantee,
} from '../model/text.ts';
import { eventPanel } from './event_panel.ts';
import { InsidePanel } from './inside_panel.ts';
import { facts, section } from '../drawing/parts.ts';
import { exercisedFacts, RunSummary } from './run_summary.ts';
import type { CheckResult } from '../../sim/trace/violation.ts';
import { factsOf, notesOf } from '../../sim/trace/summary/notes.ts';
import { noteList } from './verdict_notes.ts';

const beginsAfterMs = 300;
/** A live run advances with every frame, which is too often to summarize it and too fast to read. */
const updatesAfterMs = 250;

/**
 * The right-hand panel (a sheet at the bottom on small screens): the run as a whole, or the selected event.
 */
export class Inspector {
  readonly element: HTMLElement;
  private readonly body = h('div', { class: 'inspector-body' });
  private readonly session: Session;
  private readonly go: (event: number) => void;
  private readonly inside: InsidePanel;
  private readonly summary: RunSummary;
  private runSections: HTMLElement[] = [];
  private isUpdateDue = false;
  private returnTo: Element | null = null;

  /** `name` is the accessible name, which distinguishes the two inspectors of a comparison. */
  constructor(session: Session, go: (event: number) => void, name = t`Inspector`) {
    this.session = session;
    this.go = go;
    this.inside = new InsidePanel(session);
    this.summary = new RunSummary(session, go);
    this.element = h(
      'aside',
      { class: 'inspector', 'aria-label': name, tabindex: 0 },
      h('h2', { class: 'unseen' }, name),
      this.body,
    );
    session.onChange((change) => {
      if (change === 'rest' || change === 'selection') this.render();
      else if (change === 'model') this.updateSoon();
      else if (change === 'cone') this.renderInPlace();
      else if (change === 'inside' && session.selected >= 0) this.inside.update(true);
    });
    this.render();
    // For a large run, keep the inspector hidden at first, so that its layout does not delay the timeline's
    // first frame.
    this.body.hidden = session.model.trace.length >= manyEvents;
    if (this.body.hidden) setTimeout(() => this.element.isConnected && this.begin(), beginsAfterMs);
    else this.begin();
  }

  private begin(): void {
    const { session } = this;
    this.body.hidden = false;
    if (session.model.info.verdict.violations.length === 0) return;
    // Load the panel that explains the violation. Ignore a loading error, because the violation's message is
    // shown anyway.
    import('./why.ts').then(({ whyPanel }) => this.body.before(whyPanel(session))).catch(() => undefined);
  }

  close(): void {
    this.inside.stop();
  }

  /** Moves the focus to the inspector. */
  enter(): void {
    this.returnTo = document.activeElement;
    this.element.focus();
  }

  /**
   * Moves the focus back to the element that had it before `enter`. Returns false if the focus is not in the
   * inspector.
   */
  leave(): boolean {
    if (!this.element.contains(document.activeElement)) return false;
    const { returnTo } = this;
    const back = returnTo instanceof HTMLElement && returnTo.isConnected && returnTo !== document.body;
    if (back) returnTo.focus({ preventScroll: true });
    else (document.activeElement as HTMLElement).blur();
    return true;
  }

  /** Re-renders the same event, preserving the scroll position and focus. */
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

  /** Makes the summary and the statistics follow a live run. */
  private updateSoon(): void {
    if (this.isUpdateDue) return;
    this.isUpdateDue = true;
    setTimeout(() => {
      this.isUpdateDue = false;
      if (this.session.selected >= 0) return;
      this.summary.update(checkList(this.session));
      for (const stale of this.runSections) stale.remove();
      this.runSections = runPanel(this.session);
      this.body.append(...this.runSections);
    }, updatesAfterMs);
  }

  private render(): void {
    const { session } = this;
    this.runSections = session.selected < 0 ? runPanel(session) : [];
    const panel =
      session.selected < 0
        ? [...this.summary.render(checkList(session)), ...this.runSections]
        : eventPanel(session, this.go, this.inside.update());
    const hadKeyboard = this.body.querySelector(':focus-visible') !== null;
    replaceChildren(this.body, ...panel);
    if (hadKeyboard && !this.body.contains(document.activeElement))
      this.element.focus({ preventScroll: true });
    this.body.scrollTop = 0;
    this.element.classList.toggle('has-selection', session.selected >= 0);
  }
}

/** The statuses of the checks that need no attention. */
const quietStatuses = new Set<CheckResult['status']>(['passed', 'not exercised', 'not applicable']);

/** Lists the checks that did not pass, violated ones first, and folds the others into one line. */
function checkList({ model, live }: Session): Child[] {
  const { checks } = model.info.verdict;
  if (checks.length === 0)
    return [
      h(
        'p',
        { class: 'quiet' },
        live ? t`The guarantees are checked when the run is finished.` : t`No guarantees were checked.`,
      ),
    ];
  const broken = (check: CheckResult): number => (check.status === 'violated' ? 0 : 1);
  const notable = checks
    .filter(({ status }) => !quietStatuses.has(status))
    .sort((a, b) => broken(a) - broken(b));
  const quiet = checks.filter(({ status }) => quietStatuses.has(status));
  const passed = quiet.filter(({ status }) => status === 'passed').length;
  const idle = quiet.length - passed;
  const folded = (title: string, kind: string, list: readonly CheckResult[]): Child =>
    list.length === 0
      ? null
      : h(
          'details',
          {
            class: `check-group ${kind}`,
            open: list.length === 1 && kind !== 'passed' && kind !== 'violated',
          },
          h('summary', {}, title),
          h('ul', { class: 'checks' }, ...list.map(checkItem)),
        );
  return [
    ...[...Map.groupBy(notable, ({ status }) => status)].map(([status, list]) =>
      folded(
        `${statusMarks[status]} ${translated(statusLabels[status])}: ${list.map(({ id }) => id).join(', ')}`,
        status.replace(' ', '-'),
        list,
      ),
    ),
    folded(
      `\u2713 ${idle === 0 ? t`${passed} checks passed` : t`${passed} checks passed, ${idle} not exercised`}`,
      'passed',
      quiet,
    ),
  ];
}

/** Renders the run's statistics, disk damage and goals. */
function runPanel(session: Session): HTMLElement[] {
  const { info } = session.model;
  const goals = info.sometimes.map(({ goal, reached }) =>
    h(
      'li',
      { class: reached ? 'goal reached' : 'goal' },
      h('span', { class: 'mark', 'aria-hidden': 'true' }, reached ? '\u2713' : '\u25cb'),
      h('span', {}, translated(goal), h('span', { class: 'quiet' }, reached ? '' : t` (not in this run)`)),
    ),
  );
  const bugs = info.options.bugs.join(', ');
  // The checks and the operations have their own sections.
  const { checks: _checks, service: _service, ...rest } = factsOf(info);
  const notes = noteList(notesOf(rest));
  return [
    ...(notes === null ? [] : [section(t`Notes on the verdict`, notes)]),
    section(
      t`Run`,
      facts([
        ...(bugs === '' ? [] : [[t`injected bugs`, bugs] as const]),
        ...exercisedFacts(session.model),
        [t`digest`, h('code', {}, info.digest)],
      ]),
    ),
    ...damageSections(info),
    ...(goals.length > 0 ? [section(t`Goals of the scenario`, h('ul', { class: 'goals' }, ...goals))] : []),
  ];
}

const statusMarks = {
  passed: '\u2713',
  violated: '\u2717',
  unknown: '?',
  'not guaranteed': '\u2013',
  'not exercised': '\u25cb',
  'not applicable': '\u25cb',
  'known failure': '\u2013',
} as const;

/** The names that the CLI uses for a check's status. */
const statusLabels: Readonly<Record<CheckResult['status'], string>> = {
  passed: translatable('passed'),
  violated: translatable('failed'),
  unknown: translatable('inconclusive'),
  'not guaranteed': translatable('not guaranteed'),
  'not exercised': translatable('not exercised'),
  'not applicable': translatable('not applicable'),
  'known failure': translatable('known failure'),
};

function checkItem(check: CheckResult): HTMLElement {
  return h(
    'li',
    { class: `check ${check.status.replace(' ', '-')}` },
    h('span', { class: 'mark', 'aria-hidden': 'true' }, statusMarks[check.status]),
    h(
      'div',
      {},
      h('strong', {}, check.id),
      h('span', { class: 'status' }, translated(statusLabels[check.status])),
      h('p', {}, translatedGuarantee(check)),
      h('p', { class: 'quiet' }, translatedMessage(check.detail)),
    ),
  );
}

const copyLabels: Readonly<Record<DamagedMember['copy'], string>> = {
  repaired: translatable('repaired'),
  damaged: translatable('damaged, and the member detects it'),
  forgetful: translatable('may lack what it acknowledged'),
};

/** Shows the damage from disk faults, and its direct effects on the members. */
function damageSections({ verdict, options, lanes }: RunInfo): HTMLElement[] {
  const { damage } = verdict;
  const sections: HTMLElement[] = [];
  if (damage !== undefined) {
    sections.push(
      section(
        t`Disks`,
        facts(
          damage.members.map(({ member, faults, copy }) => [
            lanes[member]?.name ?? '',
            `${faults.map(plainName).join(', ')}: ${translated(copyLabels[copy])}`,
          ]),
        ),
        ...damage.effects
          .slice(0, 12)
          .map(({ atNs, ...description }) =>
            h(
              'p',
              { class: 'expected' },
              h('span', { class: 'quiet' }, `${formatVirtualTime(atNs)} `),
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

/**
 * The handle that resizes the inspector, by dragging or with the arrow keys. A double click resets the width.
 */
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
