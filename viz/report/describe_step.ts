/** Formats the steps of an explanation. */
import type { StructuredMessage } from '../../sim/base/message.ts';
import { formatShortDuration } from '../../sim/faults/fault.ts';
import type { Explanation, MessageFate, Step } from '../../sim/trace/explanation.ts';
import { t, translatedMessage } from '../model/text.ts';

/** Formats a virtual time to the millisecond, so that a column of times lines up. */
export function formatStepTime(atNs: number): string {
  return `${(atNs / 1e9).toFixed(3)} s`;
}

// The start of a UUID may be a time, so its end is kept too.
const uuid = /\b([\da-f]{4})[\da-f]{4}(?:-[\da-f]{4}){3}-[\da-f]{8}([\da-f]{4})\b/g;
const longNumber = /(?<![\w.])\d{9,}(\d{6})\b/g;

/** Translates a label, and shortens the ids in it. A step's details show them in full. */
export function shortLabel(label: StructuredMessage): string {
  return translatedMessage(label).replaceAll(uuid, '$1\u2026$2').replaceAll(longNumber, '\u2026$1');
}

/** Returns the indexes of the columns that a step involves. For a message, the sender's comes first. */
export function columnsOf(step: Step): readonly number[] {
  if (step.kind === 'message') return [step.from, step.to];
  if (step.kind === 'fault') return step.columns;
  return step.column === undefined ? [] : [step.column];
}

/** Names where a step happened: `buyer → counter`, `worker-2`, or '' for the run as a whole. */
export function describePlace({ columns }: Explanation, step: Step): string {
  const names = columnsOf(step).map((column) => columns[column]?.name ?? '');
  return names.join(step.kind === 'message' ? ' \u2192 ' : ', ');
}

/** Describes what happened to a message. Returns '' if it was simply delivered. */
export function describeFate({ note }: MessageFate): string {
  return note === undefined ? '' : translatedMessage(note);
}

/** Describes a step in one line, with its place and its outcome. */
export function describeStep(explanation: Explanation, step: Step): string {
  const place = step.kind === 'fault' ? '' : describePlace(explanation, step);
  const parts = [`${place === '' ? '' : `${place}: `}${translatedMessage(step.label)}`];
  if (step.kind === 'message') {
    parts.push(describeFate(step.fate));
    if (step.reply !== undefined)
      parts.push(t`response: ${translatedMessage(step.reply.label)}`, describeFate(step.reply.fate));
  }
  return parts.filter((part) => part !== '').join('; ');
}

/** Describes how long a fault lasted, or returns '' if it has no end. */
export function describeFaultDuration({
  atNs,
  endNs,
}: {
  readonly atNs: number;
  readonly endNs?: number;
}): string {
  return endNs === undefined || endNs === atNs ? '' : t`for ${formatShortDuration(endNs - atNs)}`;
}
