/** The learner's place in a lesson, as the parameters of the address hold it. */
import { viewNames, type ViewParams } from '../model/address.ts';
import type { AddressValues } from '../model/address_values.ts';
import { t } from '../model/text.ts';
import { type Settings, settingsOf } from './experiments/experiment.ts';
import type { Lesson } from './lesson.ts';

/** A step of a lesson, or the experiment that was opened from it. */
export interface LessonPlace {
  /** Counted from 0. The summary comes after the last step. */
  readonly step: number;
  /** The settings of the experiment, or null if the step is shown. */
  readonly settings: Settings | null;
}

/** Reads a place. A value that the lesson does not have is refused. */
export function readPlace(lesson: Lesson, values: AddressValues): LessonPlace {
  const place = placeOf(lesson, values);
  if (!hasTools(lesson, place))
    for (const name of viewNames) values.refuse(name, t`the lesson sets the view here`);
  return place;
}

/** Whether the learner has the viewer's tools: at the summary, unless the lesson is for beginners. */
export function hasTools({ steps, plain }: Lesson, { step, settings }: LessonPlace): boolean {
  return step === steps.length && settings === null && plain === undefined;
}

function placeOf({ steps, experiment }: Lesson, values: AddressValues): LessonPlace {
  const step = (values.whole('step', 1, steps.length + 1) ?? 1) - 1;
  if (experiment === undefined) values.refuse('experiment', t`this lesson has no experiment`);
  else if (values.isOn('experiment')) return { step, settings: settingsOf(experiment, values) };
  for (const name of Object.keys(experiment?.controls ?? {}))
    values.refuse(name, t`it needs ${'&experiment'}`);
  return { step, settings: null };
}

/** Returns every parameter of a place. */
export function placeParams({ experiment }: Lesson, { step, settings }: LessonPlace): ViewParams {
  const controls = Object.keys(experiment?.controls ?? {});
  return {
    step: String(step + 1),
    experiment: settings === null ? null : 'on',
    ...Object.fromEntries(controls.map((name) => [name, settings?.[name]?.toString() ?? null])),
  };
}
