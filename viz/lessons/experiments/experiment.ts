/**
 * The format of a lesson's experiment: a few controls, whose settings parameterise a simulation, and a
 * picture and a description of that simulation's outcome. A new experiment has three parts:
 *
 *     scenarios/lessons/experiments.ts    the scenario, as a function of the settings
 *     viz/worker/run_experiment.ts        what to observe in its run (typed in model/experiment_protocol.ts)
 *     viz/lessons/experiments/            the controls, the picture and the text
 *
 * The picture and the description use only the outcome and the settings, so they never predict a run.
 */
import type { AddressValues } from '../../model/address_values.ts';
import type {
  ExperimentName,
  ExperimentOutcomes,
  ExperimentSettings,
} from '../../model/experiment_protocol.ts';

type Setting = number | string;

/** The value of each control, by its name. */
export type Settings = Readonly<Record<string, Setting>>;

/** A slider if its values are numbers, and otherwise a choice. */
export interface Control<Value extends Setting = Setting> {
  readonly label: string;
  /** All values that the control can have, in order. */
  readonly values: readonly Value[];
  readonly initial: Value;
  /** Returns a value as the learner reads it, translated. */
  format(value: Value): string;
}

/** The description of an outcome, translated. */
export interface OutcomeText {
  /** Whether the outcome is one that a user of the system would want to avoid. */
  readonly isAdverse: boolean;
  readonly headline: string;
  readonly sentences: readonly string[];
}

/** An experiment. Its strings are English, and are translated when shown. */
export interface Experiment<Values extends Settings = Settings, Outcome = unknown> {
  readonly id: ExperimentName;
  /** An invitation that names what the learner can change, such as "Cut the power at any instant". */
  readonly title: string;
  /** Describes the scenario. */
  readonly text: string;
  /** Suggestions of what to find out. */
  readonly tasks: readonly string[];
  readonly controls: { readonly [Name in keyof Values]: Control<Values[Name]> };
  /**
   * The number of seeds to simulate, if the outcome depends on the seed (default: one run). The outcome is
   * then a list with one item per seed, and it is also shown while it is incomplete.
   */
  readonly seeds?: number;
  describe(outcome: Outcome, settings: Values): OutcomeText;
  /** Draws an outcome. The picture's size must not depend on it, or a dragged slider would move. */
  draw(outcome: Outcome, settings: Values): HTMLElement;
}

/** Checks an experiment against the types of its settings and its outcome. */
export function defineExperiment<Name extends ExperimentName>(
  id: Name,
  definition: Omit<Experiment<ExperimentSettings[Name], ExperimentOutcomes[Name]>, 'id'>,
): Experiment {
  return { id, ...definition } as unknown as Experiment;
}

/** Returns the numbers from `first` to `last`, inclusive. */
export function valuesFrom(first: number, last: number, step = 1): number[] {
  return Array.from({ length: Math.round((last - first) / step) + 1 }, (_, at) => first + at * step);
}

export function initialSettings({ controls }: Experiment): Settings {
  return Object.fromEntries(Object.entries(controls).map(([name, { initial }]) => [name, initial]));
}

/** Reads an experiment's settings. A control whose parameter is missing or refused has its initial value. */
export function settingsOf({ controls }: Experiment, address: AddressValues): Settings {
  return Object.fromEntries(
    Object.entries(controls).map(([name, { values, initial }]) => [
      name,
      address.oneOf(name, values) ?? initial,
    ]),
  );
}

/** Formats milliseconds as seconds with at most one decimal: "2.5 s". */
export function formatSeconds(ms: number): string {
  return `${Math.round(ms / 100) / 10} s`;
}
