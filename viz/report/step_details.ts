/**
 * The details of a step: its source, request, response and parsed fields. All of that comes from the program
 * under test, so it only ever becomes text nodes.
 */
import { formatVirtualTime } from '../../sim/base/format_values.ts';
import { formatShortDuration } from '../../sim/faults/fault.ts';
import type { Explanation, MessageFate, Payload, SourceExcerpt, Step } from '../../sim/trace/explanation.ts';
import { type Child, h } from '../drawing/dom.ts';
import { t, translatedGuarantee, translatedMessage } from '../model/text.ts';
import { facts, section } from '../drawing/parts.ts';
import { describeFate, describePlace } from './describe_step.ts';

/** The length of a message that two lines of a laptop's diagram still show in full. */
const shownMessageMax = 200;

/** Renders the details of a step of the failing or the passing run. `link` leads to it in the timeline. */
export function stepDetails(explanation: Explanation, step: Step, link: Child): Child[] {
  const run = explanation.steps.includes(step) ? '' : t`passing run`;
  const place = [run, formatVirtualTime(step.atNs), describePlace(explanation, step)].filter(
    (part) => part !== '',
  );
  return [
    h(
      'div',
      { class: 'part step-head' },
      h('p', { class: 'step-where' }, h('span', { class: 'quiet' }, place.join(' \u00b7 ')), link),
      h('h2', {}, step.kind === 'violation' ? explanation.violation.id : translatedMessage(step.label)),
      ...outcomeOf(explanation, step),
    ),
    step.source === undefined ? null : sourceSection(step.source),
    ...contentOf(explanation, step),
  ];
}

function outcomeOf({ faults, violation, guarantee }: Explanation, step: Step): HTMLElement[] {
  const line = (text: string, kind = 'quiet'): HTMLElement => h('p', { class: kind }, text);
  if (step.kind === 'violation') {
    const message = translatedMessage(violation);
    // The page has the message already, but only two lines of it.
    const isCut = message.length > shownMessageMax || message.includes('\n');
    return [
      ...(isCut ? [line(message, 'step-message')] : []),
      ...(guarantee === ''
        ? []
        : [line(t`expected: ${translatedGuarantee({ id: violation.id, guarantee })}`)]),
    ];
  }
  if (step.kind === 'fault') {
    const endNs = step.endNs ?? faults[step.fault]?.endNs;
    return endNs === undefined ? [] : [line(t`Repaired at ${formatVirtualTime(endNs)}`)];
  }
  if (step.kind !== 'message') return [];
  const arrival = (fate: MessageFate): string =>
    fate.note === undefined
      ? t`arrived after ${formatShortDuration((fate.arrivedNs ?? step.atNs) - step.atNs)}`
      : describeFate(fate);
  if (step.reply === undefined) return [line(arrival(step.fate), `step-fate ${step.fate.status}`)];
  return [
    line(t`request: ${arrival(step.fate)}`, `step-fate ${step.fate.status}`),
    line(t`response: ${arrival(step.reply.fate)}`, `step-fate ${step.reply.fate.status}`),
  ];
}

function contentOf({ violation }: Explanation, step: Step): Child[] {
  switch (step.kind) {
    case 'message':
      return payloadSections(step);
    case 'fault':
      return [];
    case 'violation': {
      // The report's headline has the others.
      const details = violation.details.filter(({ role }) => role !== 'beyondLimits');
      if (details.length === 0) return [];
      return [
        section(
          t`Why`,
          h('ul', { class: 'reasons' }, ...details.map((line) => h('li', {}, translatedMessage(line)))),
        ),
      ];
    }
    default:
      return [
        step.fields === undefined || step.fields.length === 0 ? null : section(t`Fields`, facts(step.fields)),
        step.text === undefined ? null : section(t`Text`, h('pre', {}, step.text)),
      ];
  }
}

/** Renders lines of the user's code, with the step's line marked. */
export function sourceSection({ file, line, firstLine, lines }: SourceExcerpt): HTMLElement {
  const indent = Math.min(...lines.filter((text) => text.trim() !== '').map((text) => text.search(/\S/)));
  const rows = lines.map((text, at) =>
    h(
      firstLine + at === line ? 'mark' : 'span',
      { class: 'source-line' },
      h('span', { class: 'line-number', 'aria-hidden': 'true' }, String(firstLine + at)),
      h('span', {}, text.slice(indent)),
    ),
  );
  return h(
    'section',
    { class: 'part' },
    h('h3', { class: 'source-name' }, `${file}:${line}`),
    rows.length === 0 ? null : h('pre', { class: 'source' }, ...rows),
  );
}

/** Renders the request and the response of a call, as far as they are known. */
export function payloadSections({
  request,
  response,
}: {
  readonly request?: Payload;
  readonly response?: Payload;
}): Child[] {
  return [request && payloadSection(t`Request`, request), response && payloadSection(t`Response`, response)];
}

function payloadSection(name: string, { title, headers = [], body = '', isTruncated }: Payload): HTMLElement {
  return section(
    name,
    h('p', { class: 'payload-title' }, title),
    body === '' ? null : h('pre', { class: 'payload-body' }, indented(body)),
    isTruncated === true ? h('p', { class: 'quiet' }, t`Only the start of the body was recorded.`) : null,
    headers.length === 0 ? null : facts(headers),
  );
}

const oneLineMax = 44;

/**
 * Indents a long JSON body. A body that does not survive parsing unchanged, such as one with a 64-bit id, is
 * shown as it was sent.
 */
function indented(body: string): string {
  try {
    const value: unknown = JSON.parse(body);
    return body.length > oneLineMax && JSON.stringify(value) === body.trim()
      ? JSON.stringify(value, null, 2)
      : body;
  } catch {
    return body;
  }
}
