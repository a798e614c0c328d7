/**
 * Lists the events that led to a violation, next to the timeline. They are the steps of the run's
 * explanation. For a violation that was not explained, they are the last fault and the checker's evidence.
 */
import { formatVirtualTime } from '../../sim/base/format_values.ts';
import { Kind } from '../../sim/trace/kinds.ts';
import type { Violation } from '../../sim/trace/violation.ts';
import { h, replaceChildren } from '../drawing/dom.ts';
import { windowAround } from '../drawing/frame.ts';
import type { SessionChange, Session } from '../drawing/session.ts';
import { describeTraceEvent } from '../model/describe_event.ts';
import { explanationOf } from '../model/evidence.ts';
import type { RunModel } from '../model/run_model.ts';
import { t, translated, translatedMessage } from '../model/text.ts';
import { describeStep } from '../report/describe_step.ts';
import { describeControl } from '../../sim/trace/summary/control_text.ts';
import { findingsSection } from '../report/findings.ts';
import { jump, section } from '../drawing/parts.ts';

interface Cause {
  readonly event: number;
  readonly description: string;
  /** The time to list, if it is not the event's: a violation links to its evidence, which is earlier. */
  readonly listedNs?: number;
}

/** The most operations or evidence events to list for one violation. */
const listedMax = 3;
/** The time window to show around a cause. */
const aroundNs = 60_000_000;

/**
 * The inspector section that explains the current violation. It is visible while nothing is selected, or
 * while the selected event is one of the listed causes.
 */
export function whyPanel(session: Session): HTMLElement {
  const { model } = session;
  const place = h('div', { class: 'why' });
  let causes: readonly Cause[] = [];
  const step = ({ event, description, listedNs }: Cause): HTMLElement => {
    const atNs = model.trace.timesNs[event] as number;
    return jump(description, formatVirtualTime(Math.round((listedNs ?? atNs) / 1e6) * 1e6), () => {
      session.show(windowAround(atNs, atNs, model.durationNs, aroundNs));
      session.select(event);
    });
  };
  const follow = (change: SessionChange): void => {
    if (change === 'violation') {
      const violation = model.info.verdict.violations[Math.max(0, session.violation)] as Violation;
      const explanation = explanationOf(model, violation);
      const control = explanation && describeControl(explanation);
      causes = causesOf(model, violation);
      replaceChildren(
        place,
        explanation && findingsSection(explanation),
        section(t`What led to it`, ...causes.map(step)),
        control && h('p', {}, translatedMessage(control)),
      );
    } else if (change !== 'selection') return;
    const at = causes.findIndex(({ event }) => event === session.selected);
    place.hidden = causes.length < 2 || (session.selected >= 0 && at < 0);
    place.querySelectorAll('button').forEach((each, number) => (each.ariaCurrent = String(number === at)));
    place.querySelector('[aria-current=true]')?.scrollIntoView({ block: 'nearest' });
  };
  session.onChange(follow);
  follow('violation');
  return place;
}

/** Returns the events that explain a violation, in time order. */
export function causesOf(model: RunModel, violation: Violation): Cause[] {
  const explanation = explanationOf(model, violation);
  const causes = explanation
    ? explanation.steps.map((step) => ({
        event: step.events[0] ?? -1,
        description: describeStep(explanation, step),
        listedNs: step.atNs,
      }))
    : citedBy(model, violation);
  return causes.filter(({ event }) => event >= 0 && event < model.trace.length);
}

function citedBy(model: RunModel, violation: Violation): Cause[] {
  const { trace, flags, operations } = model;
  const calls = violation.operations.map((id) => operations.invokeEventOf(id));
  const events = [...new Set([...calls.slice(0, listedMax), ...violation.evidence.slice(0, listedMax)])];
  const causes = events
    .filter((event) => event >= 0 && event < trace.length)
    .map((event) => ({
      event,
      description:
        trace.kinds[event] === Kind.violation
          ? t`Violation: ${violation.id}`
          : describeTraceEvent(model, event),
    }));
  const fault = flags.findLast(({ kind, atNs }) => kind === 'fault' && atNs <= violation.atNs);
  if (fault !== undefined) {
    const label = translatedMessage(fault.description) || translated(fault.label);
    causes.push({ event: fault.event, description: t`The last preceding fault: ${label}` });
  }
  return causes.toSorted((a, b) => a.event - b.event);
}
