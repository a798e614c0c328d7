/** Shows an experiment: the outcome's headline, its picture, the controls, and the outcome's description. */
import { h, replaceChildren } from '../../drawing/dom.ts';
import type { ExperimentRequest } from '../../model/experiment_protocol.ts';
import { startWorker } from '../../model/run_source.ts';
import { reasonOf, t, translated } from '../../model/text.ts';
import { type Control, type Experiment, type Settings, valuesFrom } from './experiment.ts';
import { WorkerClient } from '../../model/worker_client.ts';
import '../../style/experiment.css';

/** The worker stays alive, because its first run is several times slower than the later ones. */
const simulator = new WorkerClient(startWorker);

/** How long the controls must rest before the outcome is announced. */
const restMs = 300;
/** The number of seeds per request: as many as fit into the time in which a control should respond. */
const batchSeeds = 10;

export class ExperimentView {
  readonly element: HTMLElement;
  private readonly experiment: Experiment;
  private readonly onChange: () => void;
  private readonly headline = h('p', { class: 'experiment-headline' }, t`loading`);
  private readonly picture = h('div', { class: 'experiment-picture' }, h('div', { class: 'spinner' }));
  private readonly detail = h('p', { class: 'experiment-detail' });
  private readonly status = h('p', { class: 'unseen', role: 'status' });
  /** The items of each setting's seeds so far, so that returning to a setting repeats no run. */
  private readonly samples = new Map<string, readonly unknown[]>();
  private current: Settings;
  /** The number of the latest call of `simulate`, and of the one whose outcome is shown. */
  private requested = 0;
  private shown = 0;
  private restTimer = 0;

  /** `onChange` is called when the learner changes a setting. */
  constructor(experiment: Experiment, settings: Settings, onChange: () => void) {
    this.experiment = experiment;
    this.current = settings;
    this.onChange = onChange;
    const controls = Object.entries(experiment.controls).map(([name, control]) =>
      typeof control.initial === 'number' ? this.slider(name, control) : this.choice(name, control),
    );
    this.element = h(
      'section',
      { class: 'experiment', 'data-experiment': experiment.id, 'aria-label': t`Experiment` },
      this.headline,
      this.picture,
      h('div', { class: 'experiment-controls' }, ...controls),
      this.detail,
      this.status,
    );
    // A run's page has shortcuts of its own, which would act on the hidden timeline.
    this.element.addEventListener(
      'keydown',
      (event) => event.key.startsWith('Page') || event.stopPropagation(),
    );
    void this.simulate();
  }

  get settings(): Settings {
    return this.current;
  }

  /** Moves the keyboard focus to the first control. */
  focus(): void {
    this.element.querySelector<HTMLElement>('[type=range], :checked')?.focus({ preventScroll: true });
  }

  private slider(name: string, control: Control): HTMLElement {
    const [min = 0, second = 0] = control.values as readonly number[];
    const value = h('b', { 'aria-hidden': 'true' });
    const input = h('input', { type: 'range', name, min, max: control.values.at(-1), step: second - min });
    const showValue = (): void => {
      value.textContent = control.format(input.valueAsNumber);
      input.setAttribute('aria-valuetext', value.textContent);
    };
    input.value = String(this.current[name]);
    showValue();
    input.addEventListener('input', () => {
      showValue();
      this.change(name, input.valueAsNumber);
    });
    return h('label', { class: 'experiment-slider' }, h('span', {}, translated(control.label), value), input);
  }

  private choice(name: string, control: Control): HTMLElement {
    const label = translated(control.label);
    const options = control.values.map((value) => {
      const checked = value === this.current[name];
      const input = h('input', {
        type: 'radio',
        name,
        value,
        checked,
        onchange: () => this.change(name, value),
      });
      return h('label', {}, input, control.format(value));
    });
    return h(
      'div',
      { class: 'experiment-choice', role: 'radiogroup', 'aria-label': label },
      h('span', {}, label),
      h('div', {}, ...options),
    );
  }

  private change(name: string, value: Settings[string]): void {
    this.current = { ...this.current, [name]: value };
    this.onChange();
    void this.simulate();
  }

  /** Simulates `settings`, or their next seeds. Resolves with null if a later request replaces this one. */
  private async nextOutcome(settings: Settings): Promise<{ outcome: unknown; isComplete: boolean } | null> {
    const { id: name, seeds: wanted } = this.experiment;
    const key = JSON.stringify(settings);
    const before = this.samples.get(key) ?? [];
    if (before.length === wanted) return { outcome: before, isComplete: true };
    const seeds = valuesFrom(before.length + 1, Math.min(wanted ?? 1, before.length + batchSeeds));
    const request = { type: 'experiment', name, settings: settings as unknown, seeds } as ExperimentRequest;
    const response = await simulator.sendLatest(request);
    if (response === null) return null;
    if (wanted === undefined) return { outcome: response.outcome, isComplete: true };
    const outcome = [...before, ...(response.outcome as readonly unknown[])];
    this.samples.set(key, outcome);
    return { outcome, isComplete: outcome.length === wanted };
  }

  /** Simulates the current settings. Their outcome is shown even if the learner has dragged on meanwhile. */
  private async simulate(): Promise<void> {
    const { experiment, element, current: settings } = this;
    const number = ++this.requested;
    clearTimeout(this.restTimer);
    element.setAttribute('aria-busy', 'true');
    try {
      const next = await this.nextOutcome(settings);
      // A kept outcome can overtake one that the worker is still simulating.
      if (next === null || number < this.shown) return;
      this.shown = number;
      const { isAdverse, headline, sentences } = experiment.describe(next.outcome, settings);
      this.describe(headline, sentences, isAdverse);
      replaceChildren(this.picture, experiment.draw(next.outcome, settings));
      if (!next.isComplete) {
        if (settings === this.current && element.isConnected) void this.simulate();
        return;
      }
    } catch (error) {
      this.describe(t`The simulation failed`, [reasonOf(error)], true);
      replaceChildren(this.picture);
    }
    if (settings !== this.current) return;
    element.removeAttribute('aria-busy');
    this.restTimer = window.setTimeout(() => {
      if (!element.isConnected) return;
      this.status.textContent = `${this.headline.textContent}. ${this.detail.textContent}`;
    }, restMs);
  }

  private describe(headline: string, sentences: readonly string[], isAdverse: boolean): void {
    this.headline.textContent = headline;
    this.headline.classList.toggle('is-adverse', isAdverse);
    this.detail.textContent = sentences.join(' ').replaceAll(' = ', '\u00a0=\u00a0');
  }
}
