/**
 * Lets the user move, resize or remove each fault. Every change reruns the scenario and shows its verdict.
 *
 *     [x] partition shop from ledger
 *     --o--x[==========]-----x-------------           the bar can be dragged; x and o mark the times tried
 *     start [217]  duration [1079]
 */
import { drag, select } from 'd3';
import { formatShortDuration } from '../../sim/faults/fault.ts';
import { faultsEndNsOf, isAnnotation, withoutRecovery } from '../../sim/faults/schedule.ts';
import type { FaultGroup } from '../../sim/trace/summary/fault_groups.ts';
import { headlineOf } from '../../sim/trace/summary/headline.ts';
import type { RerunResult } from '../../sim/trace/queries/replay_requests.ts';
import { type VerdictName, verdictNameOf } from '../../sim/trace/run_info.ts';
import type { Violation } from '../../sim/trace/violation.ts';
import { type Child, h } from '../drawing/dom.ts';
import { type FaultEdit, editedSchedule, isResizable } from '../model/fault_edits.ts';
import { faultGroupsIn } from '../model/flags.ts';
import { explainRerun } from '../model/replay_client.ts';
import { t, translatedMessage } from '../model/text.ts';
import {
  changeNote,
  commandNote,
  type DebuggedRun,
  note,
  type Panel,
  ReplayOutlet,
  scroller,
  textButton,
} from './parts.ts';
import { builtInProfiles } from '../../sim/services/profiles.ts';

const nsPerMs = 1_000_000;

export class WhatIfPanel implements Panel {
  readonly element = h('div', { class: 'what-if' });
  private readonly run: DebuggedRun;
  private readonly rows: readonly FaultRow[];
  private readonly outlet: ReplayOutlet<RerunResult>;
  /** Counts the reruns. None is reused, because the user may have edited the code since. */
  private attempts = 0;

  constructor(run: DebuggedRun) {
    this.run = run;
    this.outlet = new ReplayOutlet(run);
    const { info, trace } = run.model;
    const groups = faultGroupsIn(trace, info).filter(({ inRecovery }) => inRecovery !== true);
    const limitNs = faultsEndNsOf((info.bootMs ?? 0) + info.options.durationMs, info.faultSchedule);
    this.rows = groups.map(
      (group) => new FaultRow(group, limitNs, isResizable(group, groups), () => this.rerun()),
    );
    const { faults = [], passing } = info.explanation ?? {};
    const decisive = this.rows.find(
      ({ group }) => group.event === faults[passing?.withoutFault ?? -1]?.event,
    );
    if (!run.replays.canReplay) {
      this.element.append(scroller(t`Faults`, this.command((decisive ?? this.rows.at(-1))?.group)));
      return;
    }
    const hint = note(t`Drag a fault, or switch it off. To add one, press A in the timeline.`);
    this.element.append(
      h(
        'div',
        { class: 'what-if-head' },
        this.outlet.element,
        textButton(t`Reset`, () => this.reset()),
      ),
      scroller(t`Faults`, ...this.rows.map(({ element }) => element), hint),
    );
    this.reset();
  }

  show(): void {}

  private command(group: FaultGroup | undefined): HTMLElement {
    if (group === undefined) return note(this.run.replays.whyNot);
    const later = withoutRecovery(this.run.model.info.faultSchedule).filter(
      (entry) => entry.atNs >= group.atNs && !group.entries.includes(entry) && !isAnnotation(entry),
    );
    const injected = later.flatMap((entry) => ['--inject', JSON.stringify(entry)]);
    const args = ['--at', `${group.atNs / nsPerMs}ms`, '--rest', 'nothing', ...injected];
    return commandNote(
      this.run,
      t`To run it without this fault: ${translatedMessage(group.effect)}`,
      'replay',
      args,
    );
  }

  private reset(): void {
    const { verdict } = this.run.model.info;
    for (const row of this.rows) row.reset();
    this.outlet.set(
      verdictLine(
        verdictNameOf(verdict),
        verdict.violations[0],
        h('span', { class: 'quiet' }, t`as recorded`),
      ),
    );
  }

  private rerun(): void {
    const { model, replays } = this.run;
    const faultSchedule = editedSchedule(
      withoutRecovery(model.info.faultSchedule),
      this.rows.map(({ edit }) => edit),
    );
    const changedRows = this.rows.filter(({ isChanged }) => isChanged);
    this.outlet.load(
      ++this.attempts,
      (stop) => replays.send({ kind: 'rerun', faultSchedule }, stop),
      (result) => {
        // A mark stands for the recorded run with only that fault's time changed.
        const isComparable = changedRows.length === 1 && result.changed.length + result.skipped.length === 0;
        if (isComparable) changedRows[0]?.markIfOnlyMoved(result.verdict);
        return this.describe(result);
      },
    );
  }

  private describe(result: RerunResult): Child[] {
    const { verdict, violation, skipped, changed } = result;
    return [
      verdictLine(
        verdict,
        violation,
        textButton(t`Open this run`, () => this.open(result)),
      ),
      skipped.length === 0
        ? null
        : note(t`These faults had no effect at their time: ${skipped.map(({ kind }) => kind).join(', ')}`),
      changeNote(changed),
    ];
  }

  private open(result: RerunResult): void {
    const explainAndOpen = async (stop: AbortSignal): Promise<RerunResult> => {
      await explainRerun(result.address, stop);
      location.hash = new URLSearchParams({ trace: result.address }).toString();
      return result;
    };
    this.outlet.load(++this.attempts, explainAndOpen, () => this.describe(result));
  }
}

function verdictLine(name: VerdictName, violation: Violation | undefined, after: Child): HTMLElement {
  const labels = { passed: t`\u2713 passed`, failed: t`\u2717 failed`, inconclusive: t`? inconclusive` };
  const message = violation && translatedMessage(headlineOf(violation, builtInProfiles) ?? violation);
  return h(
    'p',
    { class: `what-if-verdict is-${name}` },
    h('b', {}, labels[name]),
    message && h('strong', { title: message }, message),
    after,
  );
}

/** The controls of one fault. The fields do for the keyboard what the bar does for the pointer. */
class FaultRow {
  readonly element: HTMLElement;
  readonly group: FaultGroup;
  edit: FaultEdit;
  private readonly original: FaultEdit;
  private readonly limitNs: number;
  private readonly canResize: boolean;
  private readonly onChange: () => void;
  private readonly toggle = h('input', { type: 'checkbox' });
  private readonly start = h('input', { type: 'number', min: 0, step: 'any' });
  private readonly duration = h('input', { type: 'number', min: 0, step: 'any' });
  private readonly bar = h('div', { class: 'what-if-bar' });
  private readonly track = h('div', { class: 'what-if-track', 'aria-hidden': 'true' }, this.bar);

  /** `limitNs` is the end of the fault phase. */
  constructor(group: FaultGroup, limitNs: number, canResize: boolean, onChange: () => void) {
    this.group = group;
    this.limitNs = limitNs;
    this.onChange = onChange;
    this.canResize = canResize;
    this.original = {
      group,
      isOn: true,
      atNs: group.atNs,
      durationNs: (group.endNs ?? group.atNs) - group.atNs,
    };
    this.edit = this.original;
    const name = translatedMessage(group.effect);
    this.element = h(
      'div',
      { class: 'what-if-fault', role: 'group', 'aria-label': name },
      h('label', { class: 'what-if-name' }, this.toggle, name),
      this.track,
      h('label', {}, t`start (ms)`, this.start),
      canResize ? h('label', {}, t`duration (ms)`, this.duration) : null,
    );
    this.track.append(h('small', {}, formatShortDuration(limitNs)));
    this.toggle.addEventListener('change', () => {
      this.update({ isOn: this.toggle.checked });
      onChange();
    });
    this.bind('atNs', this.start, this.bar);
    if (canResize) this.bind('durationNs', this.duration, this.bar.appendChild(h('i', {})));
  }

  get isChanged(): boolean {
    return this.edit.atNs !== this.original.atNs || !this.isOnlyMoved;
  }

  private get isOnlyMoved(): boolean {
    return this.edit.isOn && this.edit.durationNs === this.original.durationNs;
  }

  reset(): void {
    this.update(this.original);
  }

  markIfOnlyMoved(verdict: VerdictName): void {
    if (this.isOnlyMoved) this.markTrial(this.edit.atNs, verdict);
  }

  markTrial(atNs: number, verdict: VerdictName): void {
    const mark = { failed: '\u00d7', passed: '\u25cb', inconclusive: '?' }[verdict];
    this.track.append(h('span', { class: `is-${verdict}`, style: `left: ${this.percent(atNs)}` }, mark));
  }

  /** Lets a field and a draggable handle set one of the times, in whole milliseconds. */
  private bind(time: 'atNs' | 'durationNs', field: HTMLInputElement, handle: HTMLElement): void {
    const set = (ns: number): void => {
      const ms = Math.min(Math.max(1, Math.round(ns / nsPerMs)), Math.ceil(this.limitNs / nsPerMs) - 1);
      this.update(Number.isNaN(ms) ? {} : { [time]: ms * nsPerMs, isOn: true });
    };
    field.addEventListener('change', () => {
      set(field.valueAsNumber * nsPerMs);
      this.onChange();
    });
    const nsPerPixel = (): number => this.limitNs / this.track.clientWidth;
    const dragging = drag<HTMLElement, unknown>()
      .container(this.track)
      .subject(() => ({ x: this.edit[time] / nsPerPixel(), y: 0 }))
      .on('drag', ({ x }: { x: number }) => {
        set(x * nsPerPixel());
        this.onChange();
      });
    select(handle).call(dragging);
  }

  private update(change: Partial<FaultEdit>): void {
    this.edit = { ...this.edit, ...change };
    const { isOn, atNs, durationNs } = this.edit;
    this.toggle.checked = isOn;
    this.start.valueAsNumber = Math.round(atNs / nsPerMs);
    this.duration.valueAsNumber = Math.round(durationNs / nsPerMs);
    this.bar.style.left = this.percent(atNs);
    // An end that is not the fault's own stays where it is.
    const endNs = this.canResize ? atNs + durationNs : (this.group.endNs ?? atNs);
    this.bar.style.width = this.percent(Math.min(endNs < atNs ? Infinity : endNs, this.limitNs) - atNs);
    this.bar.classList.toggle('is-off', !isOn);
  }

  private percent(ns: number): string {
    return `${(100 * ns) / this.limitNs}%`;
  }
}
