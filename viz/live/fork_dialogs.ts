/** The dialogs for creating a fork and for listing a run's forks. Loaded on first use. */
import { type VerdictName, verdictNameOf } from '../../sim/trace/run_info.ts';
import { type ScheduledFault, isAnnotation } from '../../sim/faults/schedule.ts';
import { formatVirtualTime } from '../../sim/base/format_values.ts';
import { button, type Child, h, replaceChildren } from '../drawing/dom.ts';
import { translatable, t, translated, translatedMessage } from '../model/text.ts';
import { type Branch, type ForkChoice, hasNearest, type LoadedRun, type Workspace } from './workspace.ts';
import { builtInFaults } from '../../sim/services/etcd/faults/index.ts';
import type { FaultNames } from '../../sim/faults/registry.ts';
import type { ForkContinuation } from '../../sim/trace/fork.ts';

interface ForksActions {
  readonly show: (branch: Branch<LoadedRun>) => void;
  readonly compare: (branch: Branch<LoadedRun>) => void;
  readonly leaveOut: (at: number) => void;
  readonly nearest: () => void;
  readonly save: (what: SavedForm) => void;
  readonly link: () => void;
  /** Lets the user choose a trace file, and compares the displayed run with it. */
  readonly file: () => void;
}

export type SavedForm = 'trace' | 'scenario' | 'test';

const moment = (atNs: number): string => formatVirtualTime(Math.round(atNs));
/** The maximum number of faults to list. Rendering more would be slow. */
const shownMax = 400;

/** Shows the tree of forks, the displayed run's fault schedule, and the ways to save it. */
export class ForksDialog {
  readonly element = h('dialog', { class: 'forks', 'aria-labelledby': 'forks-title' });
  private readonly workspace: Workspace;
  private readonly actions: ForksActions;
  private readonly status = h('p', { class: 'quiet', role: 'status' });

  constructor(workspace: Workspace, actions: ForksActions) {
    this.workspace = workspace;
    this.actions = actions;
    this.element.addEventListener('click', (event) => {
      if (event.target === this.element) this.element.close();
    });
  }

  showStatus(text: string): void {
    this.status.textContent = text;
  }

  open(whyNot: string | null): void {
    this.render(whyNot);
    if (!this.element.open) this.element.showModal();
  }

  private render(whyNot: string | null): void {
    const { branches, underway } = this.workspace;
    this.showStatus(whyNot ?? '');
    const close = button('\u00d7', t`Close`, () => this.element.close(), 'close');
    replaceChildren(
      this.element,
      h('div', { class: 'head-line' }, h('h2', { id: 'forks-title' }, t`Runs and forks`), close),
      this.status,
      ...(branches === null ? [] : [this.tree(whyNot !== null)]),
      ...(underway === null
        ? []
        : [
            h(
              'p',
              { class: 'quiet' },
              t`The run that is shown is still live. Finish it to add it to this list.`,
            ),
          ]),
      ...(branches === null || underway !== null || whyNot !== null ? [] : this.faultList(branches.shown)),
      ...(underway === null ? commandOf(branches?.shown.run) : []),
      underway === null ? this.comparing(branches?.shown ?? null, whyNot) : null,
      h('h3', {}, t`Save as`),
      this.saving(),
    );
  }

  private tree(fixed: boolean): HTMLElement {
    const { branches, underway } = this.workspace;
    const rows = (branches?.inTree ?? []).map((branch) => {
      const { info } = branch.run.model;
      const shown = underway === null && branch.id === branches?.shown.id;
      const left = branch.parent < 0 ? '' : t`from ${moment(branch.atNs)}`;
      return h(
        'li',
        { style: `--depth: ${branches?.depthOf(branch) ?? 0}`, ...(shown ? { 'aria-current': 'true' } : {}) },
        h('span', { class: 'fork-name' }, branch.name),
        h('span', { class: 'quiet' }, left),
        verdictLabel(verdictNameOf(info.verdict)),
        h('code', {}, info.digest.slice(0, 8)),
        shown
          ? h('span', { class: 'quiet' }, t`shown`)
          : h(
              'span',
              { class: 'fork-buttons' },
              button(t`Show`, t`Show ${branch.name}`, () => this.actions.show(branch)),
              underway === null
                ? button(t`Compare`, t`Compare with ${branch.name}`, () => this.actions.compare(branch))
                : null,
            ),
      );
    });
    const hint = fixed
      ? null
      : h('p', { class: 'quiet' }, t`To fork a run, right-click a lane, a message or a name, or press A.`);
    return h('div', {}, h('ul', { class: 'fork-list', 'aria-label': t`Runs` }, ...rows), hint);
  }

  private faultList({ run }: Branch<LoadedRun>): Child[] {
    const { faultSchedule } = run.model.info;
    const rows = faultSchedule.slice(0, shownMax).map((each, at) => this.faultRow(each, at, run.model.info));
    const more = faultSchedule.length - rows.length;
    return [
      h('h3', {}, t`Faults in this run`),
      faultSchedule.length === 0
        ? h('p', { class: 'quiet' }, t`Nothing.`)
        : h('ul', { class: 'done-list', tabindex: 0, 'aria-label': t`Fault schedule` }, ...rows),
      more > 0 ? h('p', { class: 'quiet' }, t`and ${more} more`) : null,
    ];
  }

  private comparing(shown: Branch<LoadedRun> | null, whyNot: string | null): HTMLElement {
    const isSimulatedHere = whyNot === null && this.workspace.hostReplays === null;
    const can = shown !== null && isSimulatedHere && hasNearest(shown.run.model.info);
    return h(
      'div',
      { class: 'dialog-buttons' },
      can
        ? button(
            t`Find the nearest passing run`,
            t`Find a run that passes without one of these faults or without the injected bug, and compare with it`,
            this.actions.nearest,
          )
        : null,
      button(t`Compare with a file`, t`Compare with a file: a saved trace`, this.actions.file),
    );
  }

  private faultRow(each: ScheduledFault, at: number, info: FaultNames): HTMLElement {
    const long = translatedMessage(builtInFaults.flag([each], info).long);
    return h(
      'li',
      {},
      h('span', { class: 'quiet' }, moment(each.atNs)),
      h('span', {}, long),
      // Notes and reached goals are in the schedule but do not affect the run, so they get no "Leave out"
      // button. Nor do the faults of the recovery phase, which a fork would inject again.
      isAnnotation(each) || each.inRecovery === true
        ? null
        : button(t`Leave out`, t`Leave out: ${long}, at ${moment(each.atNs)}`, () =>
            this.actions.leaveOut(at),
          ),
    );
  }

  private saving(): HTMLElement {
    const { save, link } = this.actions;
    const asCode = [
      button(t`Scenario`, t`Save the fault schedule as a scenario file for detcd run`, () =>
        save('scenario'),
      ),
      button(t`Test`, t`Save this exact run as a Vitest test`, () => save('test')),
    ];
    return h(
      'div',
      { class: 'dialog-buttons' },
      button(t`Trace`, t`Save the trace: detcd replay reproduces it with the same digest`, () =>
        save('trace'),
      ),
      ...(this.workspace.hostReplays === null ? asCode : []),
      button(t`Link`, t`Copy a link to this run and view (L)`, link),
    );
  }
}

const rests: readonly (readonly [ForkContinuation, string])[] = [
  ['recorded', translatable('replay the recorded faults')],
  ['nothing', translatable('only my own faults')],
  ['nemesis', translatable("the scenario's nemesis continues and reacts to the change")],
];

/**
 * Asks for a fork's name, which faults follow the fork point, and whether to continue interactively or run to
 * the end.
 */
export class ForkDialog {
  readonly element = h('dialog', { class: 'fork-dialog', 'aria-labelledby': 'fork-title' });
  private readonly canGoLive: boolean;

  constructor({ canGoLive }: { readonly canGoLive: boolean }) {
    this.canGoLive = canGoLive;
  }

  open(title: string, name: string, choose: (choice: ForkChoice) => void): void {
    const field = h('input', { type: 'text', id: 'fork-name', value: name, autocomplete: 'off' });
    const form = h('form', { method: 'dialog' });
    const options = rests.map(([rest, label], at) =>
      h(
        'label',
        {},
        h('input', { type: 'radio', name: 'rest', value: rest, checked: at === 0 }),
        h('span', {}, translated(label)),
      ),
    );
    form.append(
      h('h2', { id: 'fork-title' }, title),
      h('label', { for: 'fork-name' }, t`Name of the fork`, field),
      h('fieldset', {}, h('legend', {}, t`After that`), ...options),
      h(
        'div',
        { class: 'dialog-buttons' },
        this.canGoLive
          ? h('button', { type: 'submit', class: 'main', value: 'live' }, t`Continue live from there`)
          : null,
        h(
          'button',
          { type: 'submit', class: this.canGoLive ? 'plain' : 'main', value: 'end' },
          t`Run to the end`,
        ),
        h('button', { type: 'submit', class: 'plain', value: '', formnovalidate: true }, t`Cancel`),
      ),
    );
    form.addEventListener('submit', (event) => {
      const how = (event.submitter as HTMLButtonElement | null)?.value;
      if (how !== 'live' && how !== 'end') return;
      const rest = new FormData(form).get('rest') as ForkContinuation;
      choose({ name: field.value, rest, how });
    });
    replaceChildren(this.element, form);
    this.element.showModal();
    field.select();
  }
}

function commandOf({ command }: Pick<LoadedRun, 'command'> = {}): Child[] {
  if (command === undefined) return [];
  return [
    h('h3', {}, t`The same fork on the command line`),
    h('pre', { class: 'fork-command' }, command),
    command.includes('.detcd ')
      ? h('p', { class: 'quiet' }, t`First save the trace of the run that was forked.`)
      : null,
  ];
}

function verdictLabel(name: VerdictName): HTMLElement {
  const labels = { passed: t`\u2713 passed`, failed: t`\u2717 failed`, inconclusive: t`? inconclusive` };
  return h('span', { class: `fork-${name}` }, labels[name]);
}
