/**
 * Triggers: how a fault schedule places a fault at an I/O boundary, which may be in the middle of a turn.
 *
 *     { atNs: 2541000000, kind: 'kill', member: 2, trigger: { machine: 2, kind: 'write', target: 'log' } }
 *
 * The fault waits from `atNs` on for a boundary of the same site (see `siteOf`). A run records the time at
 * which the fault landed, so in a replay it lands at the same boundary. If an edit of the schedule has
 * shifted the run, it lands at the next boundary of that site, where it probably does the same harm.
 */
import * as z from 'zod';
import { wholeNumber } from '../base/input.ts';
import { msg, type StructuredMessage } from '../base/message.ts';
import {
  type Boundary,
  type BoundaryKind,
  firstWordOf,
  type PassedBoundary,
  siteOf,
} from '../world/boundaries.ts';
import type { NameOf } from './fault.ts';

/** The I/O boundary at which a fault lands. Numbers in `target` and `text` need not match. */
export interface FaultTrigger {
  /** The number of the machine that passes the boundary. The fault may target another one. */
  readonly machine: number;
  /** A `BoundaryKind`, or a kind that the machine's service defines. */
  readonly kind: string;
  /** The file's path or the peer's name, if the boundary has one. Without it, `sync` selects any file. */
  readonly target?: string;
  /** The start of the logged line, or the message's type, if the boundary has one. */
  readonly text?: string;
  /** How many matching boundaries pass unharmed first, counted from the fault's `atNs` (default 0). */
  readonly skip?: number;
}

/** Validates a `FaultTrigger`. */
export const triggerSchema = z.strictObject({
  machine: wholeNumber(1),
  kind: z.string().min(1),
  target: z.string().optional(),
  text: z.string().optional(),
  skip: wholeNumber(0).optional(),
});

const textLengthMax = 60;

/** Returns the trigger that selects this boundary, for a fault whose `atNs` is the boundary's time. */
export function triggerAt({
  machine,
  kind,
  target,
  text,
  ordinal,
}: Omit<PassedBoundary, 'site'>): FaultTrigger {
  // The first word belongs to the site, so it must stay whole.
  const word = firstWordOf(text);
  return {
    machine,
    kind,
    ...(target !== '' && { target }),
    ...(text !== '' && { text: text.slice(0, Math.max(textLengthMax, text.indexOf(word) + word.length)) }),
    ...(ordinal > 0 && { skip: ordinal }),
  };
}

/** Returns the boundary that a trigger describes. */
export function boundaryOf({ machine, kind, target = '', text = '' }: FaultTrigger): Boundary {
  return { machine, kind, target, text };
}

/** Returns a predicate that accepts the boundaries which a trigger selects, apart from its `skip`. */
export function selectorOfTrigger(trigger: FaultTrigger): (boundary: PassedBoundary) => boolean {
  const wanted = boundaryOf(trigger);
  // The built-in etcd names the file only with `Boundaries.isDetailed`, and a schedule must fit either way.
  if (wanted.kind === 'sync' && wanted.target === '')
    return ({ machine, kind }) => machine === wanted.machine && kind === 'sync';
  const site = siteOf(wanted);
  return (boundary) => boundary.site === site;
}

type Phrase = (fields: { machine: string; target: string; text: string }) => StructuredMessage;

const phrases: Readonly<Record<BoundaryKind, Phrase>> = {
  boot: ({ machine }) => msg('trigger/boot', 'just as {machine} starts', { machine }),
  connect: ({ machine, target }) =>
    msg('trigger/connect', 'just as {machine} connects to {target}', { machine, target }),
  accept: ({ machine, target }) =>
    msg('trigger/accept', 'just as {machine} accepts a connection from {target}', { machine, target }),
  receive: ({ machine, target, text }) => {
    // The boundary of an etcd client names no member, because any of them may respond.
    if (target === '' && text !== '')
      return msg('trigger/receive-response', 'just as {machine} receives a response ({text})', {
        machine,
        text,
      });
    return text === ''
      ? msg('trigger/receive-data', 'just as {machine} receives data from {target}', { machine, target })
      : msg('trigger/receive', 'just as {machine} receives {text} from {target}', { machine, target, text });
  },
  send: ({ machine, target, text }) =>
    text === ''
      ? msg('trigger/send-data', 'right after {machine} sends data to {target}', { machine, target })
      : msg('trigger/send', 'right after {machine} sends {text} to {target}', { machine, target, text }),
  close: ({ machine, target }) =>
    msg('trigger/close', 'right after {machine} closes a connection to {target}', { machine, target }),
  create: ({ machine, target }) =>
    msg('trigger/create', 'right after {machine} creates {target}', { machine, target }),
  truncate: ({ machine, target }) =>
    msg('trigger/truncate', 'right after {machine} truncates {target}', { machine, target }),
  write: ({ machine, target }) =>
    msg('trigger/write', 'after {machine} writes to {target} and before any fsync', { machine, target }),
  rename: ({ machine, target }) =>
    msg('trigger/rename', 'right after {machine} renames a file to {target}', { machine, target }),
  remove: ({ machine, target }) =>
    msg('trigger/remove', 'right after {machine} removes {target}', { machine, target }),
  sync: ({ machine, target }) =>
    target === ''
      ? msg('trigger/any-sync', 'while {machine} waits for an fsync', { machine })
      : msg('trigger/sync', 'while {machine} waits for the fsync of {target}', { machine, target }),
  synced: ({ machine, target }) =>
    target === ''
      ? msg('trigger/any-synced', 'just as an fsync on {machine} completes', { machine })
      : msg('trigger/synced', 'just as the fsync of {target} on {machine} completes', { machine, target }),
  log: ({ machine, text }) => msg('trigger/log', 'right after {machine} logs "{text}"', { machine, text }),
  term: ({ machine }) => msg('trigger/term', 'right after {machine} enters a new term', { machine }),
  vote: ({ machine }) => msg('trigger/vote', 'right after {machine} votes', { machine }),
  lead: ({ machine }) => msg('trigger/lead', 'right after {machine} becomes the leader', { machine }),
};

/** Describes when a trigger fires: `after node-2 writes to log and before any fsync`. */
export function describeTrigger(trigger: FaultTrigger, nameOf: NameOf): StructuredMessage {
  const { kind, target, text } = boundaryOf(trigger);
  const machine = nameOf(trigger.machine);
  return Object.hasOwn(phrases, kind)
    ? phrases[kind as BoundaryKind]({ machine, target, text })
    : msg('trigger/other', 'right after the event {kind} on {machine}', { machine, kind });
}
