/** The banner that shows a run's violations. */
import { type Child, h, replaceChildren } from '../drawing/dom.ts';
import { windowAround } from '../drawing/frame.ts';
import type { Session } from '../drawing/session.ts';
import { evidenceOf, explanationOf } from '../model/evidence.ts';
import type { RunModel } from '../model/run_model.ts';
import { t, translatedMessage } from '../model/text.ts';
import { Kind } from '../../sim/trace/kinds.ts';
import { headlineOf } from '../../sim/trace/summary/headline.ts';
import type { Violation } from '../../sim/trace/violation.ts';
import { isTestRun } from '../../sim/trace/summary/suite.ts';
import { builtInProfiles } from '../../sim/services/profiles.ts';

/**
 * Shows one violation at a time, with its details and a button that jumps to it. Returns null if there are
 * none. `reportHref` is the link to the run's report, which is shown if it has one.
 */
export function violationPanel(session: Session, reportHref: string): HTMLElement | null {
  if (session.model.info.verdict.violations.length === 0) return null;
  const { verdict, explanation } = session.model.info;
  const { length } = verdict.violations;
  const at = (): number => Math.max(0, session.violation);
  const text = h('div', { class: 'violation-text' });
  const position = h('span', {});
  // The buttons are never replaced, so that they keep the focus.
  const render = (): void => {
    replaceChildren(text, ...describeViolation(verdict.violations, at()));
    position.textContent = t`${at() + 1} of ${length}`;
  };
  session.onChange((change) => {
    if (change === 'violation') render();
  });
  render();
  const show = (offset: number): void => showViolation(session, (at() + offset + length) % length);
  const pagerButton = (label: string, sign: string, offset: number): HTMLElement =>
    h('button', { type: 'button', class: 'plain', 'aria-label': label, onclick: () => show(offset) }, sign);
  return h(
    'section',
    { class: 'violation', 'aria-label': t`Violation` },
    h('span', { class: 'violation-mark', 'aria-hidden': 'true' }, '\u2717'),
    text,
    length === 1
      ? null
      : h(
          'div',
          { class: 'violation-pager' },
          pagerButton(t`previous violation`, '\u2039', -1),
          position,
          pagerButton(t`next violation`, '\u203a', 1),
        ),
    explanation === undefined && !isTestRun(session.model.info)
      ? null
      : h('a', { class: 'plain to-report', href: reportHref }, t`Report`),
    h('button', { type: 'button', class: 'strong', onclick: () => show(0) }, t`Show it`),
  );
}

function describeViolation(violations: readonly Violation[], at: number): Child[] {
  const shown = violations[at] as Violation;
  const headline = headlineOf(shown, builtInProfiles, violations);
  const limits = shown.details.filter(({ role }) => role === 'beyondLimits');
  const details = shown.details.filter((line) => !limits.includes(line));
  return [
    headline === undefined ? null : h('strong', { class: 'violation-headline' }, translatedMessage(headline)),
    h(
      'p',
      {},
      h(headline === undefined ? 'strong' : 'span', {}, `${shown.id}: `),
      translatedMessage(shown),
      locationOf(shown),
    ),
    ...limits.map((line) => h('p', {}, translatedMessage(line))),
    details.length === 0
      ? null
      : h(
          'details',
          {},
          h('summary', {}, t`Why`),
          h('ul', {}, ...details.map((line) => h('li', {}, translatedMessage(line)))),
        ),
  ];
}

function locationOf({ location }: Violation): Child {
  return location === undefined
    ? null
    : h('code', { class: 'violation-location' }, ` (${location.file}:${location.line})`);
}

/**
 * Returns the event at which a violation happened: one of its operations or its evidence at that time, or
 * else the last event up to then.
 */
export function eventOfViolation(model: RunModel, violation: Violation): number {
  const { atNs } = violation;
  const operations = violation.operations.flatMap((id) => model.operations.byId(id) ?? []);
  const own = [
    ...operations.flatMap(({ invokeEvent, returnEvent }) => [invokeEvent, returnEvent]),
    ...evidenceOf(model, violation),
  ];
  return own.find((event) => model.trace.timesNs[event] === atNs) ?? Math.max(0, model.facts.eventAt(atNs));
}

/** The causes that are at most this long before the evidence are shown with it. */
const beforeNs = 200_000_000;
const chainNsMin = 1_000_000;

/**
 * Zooms to the operations of violation number `at`, and selects the first. For a violation without
 * operations, zooms to its evidence and the causes just before that, and selects the first evidence.
 */
export function showViolation(session: Session, at: number): void {
  const { model } = session;
  const violation = model.info.verdict.violations[at];
  if (violation === undefined) return;
  session.selectViolation(at);
  const concerned = violation.operations
    .map((id) => model.operations.byId(id))
    .filter((operation) => operation !== undefined);
  const [illegal] = concerned;
  if (illegal === undefined) {
    // A check at the run's end records its `violation` event there, long after the violation.
    const evidence = evidenceOf(model, violation)
      .filter((event) => event >= 0 && event < model.trace.length)
      .map((event) =>
        model.trace.kinds[event] === Kind.violation && model.trace.timesNs[event] !== violation.atNs
          ? Math.max(0, model.facts.eventAt(violation.atNs))
          : event,
      );
    const timesNs = evidence.map((event) => model.trace.timesNs[event] as number);
    const [fromNs, toNs] =
      evidence.length === 0
        ? [violation.atNs - beforeNs, violation.atNs]
        : [Math.min(...timesNs), Math.max(...timesNs)];
    const causesNs = (explanationOf(model, violation)?.steps ?? []).map(({ atNs }) => atNs);
    const chainNs = Math.min(fromNs, ...causesNs.filter((atNs) => atNs >= fromNs - beforeNs));
    const endNs = Math.max(toNs, ...causesNs.filter((atNs) => atNs <= toNs + beforeNs));
    session.show(
      windowAround(chainNs, endNs, model.durationNs, chainNs < endNs ? chainNsMin : 1.5 * beforeNs),
    );
    session.select(evidence[0] ?? -1);
    return;
  }
  // Also show the conflicting operations, if they are close enough in time.
  const near = concerned.filter((operation) => Math.abs(operation.startNs - illegal.startNs) < 2_000_000_000);
  const startNs = Math.min(...near.map((operation) => operation.startNs));
  const endNs = Math.max(
    ...near.map((operation) => Math.min(operation.endNs, illegal.endNs + 1_000_000_000)),
  );
  session.show(windowAround(startNs, endNs, model.durationNs, 20_000_000));
  session.select(illegal.invokeEvent);
}
