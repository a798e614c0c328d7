/** The element's view of a failure: its headline and the report's sequence diagram. */
import { builtInProfiles } from '../../sim/services/profiles.ts';
import type { Step } from '../../sim/trace/explanation.ts';
import { summaryOf } from '../../sim/trace/summary/summary.ts';
import { h } from '../drawing/dom.ts';
import { t, translatedMessage } from '../model/text.ts';
import { diagramOf, statesAtViolation } from '../report/rows.ts';
import { SequenceDiagram } from '../report/sequence_diagram.ts';
import type { View, ViewHost } from './view.ts';

/** A narrower box has no room for the column of the passing run. */
const comparedWidthMin = 900;

export function stepsView({ model, seek }: ViewHost): View {
  const { failure } = summaryOf(model.info, builtInProfiles);
  const { explanation: explained } = model.info;
  if (failure === undefined)
    throw new Error(t`This run did not fail, so it has no steps. Use ${'view="timeline"'}.`);
  if (explained === undefined)
    throw new Error(
      t`This trace has no steps, because its failure was not explained. Use ${'view="timeline"'}.`,
    );
  const { passing, ...alone } = diagramOf(explained, failure);
  const headline = `${failure.name === undefined ? '' : `${failure.name}: `}${translatedMessage(failure.headline)}`;
  const caption = h('p', { class: 'figure-headline', title: headline }, headline);
  const element = h('div', { class: 'steps-view' }, caption);
  let [diagram, isCompared]: [SequenceDiagram?, boolean?] = [];
  let current: Step | undefined;

  const onSelect = (step: Step): void => {
    if (!alone.steps.includes(step)) return;
    current = step;
    seek(step.atNs);
  };
  new ResizeObserver(() => {
    const fits = element.offsetWidth >= comparedWidthMin;
    if (fits !== isCompared) {
      isCompared = fits;
      const explanation = fits && passing !== undefined ? { ...alone, passing } : alone;
      diagram = new SequenceDiagram(explanation, statesAtViolation(model, explanation), onSelect);
      element.replaceChildren(caption, diagram.element);
    }
    // Wait until the diagram has placed its labels.
    requestAnimationFrame(() => diagram?.advanceTo(current));
  }).observe(element);
  return {
    element,
    period: { startNs: 0, endNs: model.durationNs },
    show(atNs) {
      // Several steps can have the same time, and the user may have chosen any of them.
      if (current?.atNs !== atNs)
        current =
          atNs === null ? undefined : (alone.steps.findLast((step) => step.atNs <= atNs) ?? alone.steps[0]);
      diagram?.advanceTo(current);
    },
  };
}
