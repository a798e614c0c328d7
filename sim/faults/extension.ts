/**
 * `extendFaults`, which makes room for an outage of minutes. It can slow the workload down meanwhile, because
 * virtual time costs almost nothing while the clients are idle:
 *
 *     operations   |||||||||||||||  |    |    |    |    |    |    |    |    |  |||||
 *     extension                   [------------------- forNs -------------------]
 *     fault phase  [---------- durationMs ----------] . . . . . . . . . . . . . ] recovery
 *
 * It is an entry of the fault schedule, so that a replay has the same length. So is its opposite,
 * `shortenFaults`, and so is `continueFaults`, which keeps a violation from ending the phase.
 */
import * as z from 'zod';
import { durationMsMax, nsPerMs } from '../../core/limits.ts';
import { wholeNumber } from '../base/input.ts';
import { msg, type StructuredMessage } from '../base/message.ts';
import { breaksNothing, fault, faultLabel, formatShortDuration, type VerbHost } from './fault.ts';
import { checkArguments, millisecondsBetween, nanoseconds } from './fields.ts';

/**
 * Returns the end of the fault phase after an extension, which replaces the previous one. Once `plannedNs`
 * has passed, it can only shorten the phase, because a repeated one would otherwise extend it forever.
 */
export function endAfterExtension(
  plannedNs: number,
  endNs: number,
  { atNs, forNs }: { readonly atNs: number; readonly forNs: number },
): number {
  const wantedNs = Math.max(plannedNs, atNs + forNs);
  return atNs <= plannedNs ? wantedNs : Math.min(endNs, wantedNs);
}

const aPace = z.enum(['normal', 'slow']);

function describe({ forNs, pace }: { readonly forNs: number; readonly pace: string }): StructuredMessage {
  const time = formatShortDuration(forNs);
  return pace === 'slow'
    ? msg('fault/extend-slowly', 'let the fault phase go on for {time}, with a slow workload', { time })
    : msg('fault/extend', 'let the fault phase go on for {time}', { time });
}

export const extendFaults = fault('extendFaults', { forNs: nanoseconds, pace: aPace })({
  does: "makes the fault phase last for at least `forNs` more, even beyond `durationMs`. With the `pace` `slow`, the workload's operations are delayed, so that each client starts about 40 of them. It replaces the previous extension",
  family: null,
  whyNotDrawn: null,
  apply: (world, { forNs, pace }) => world.extendFaults(forNs, pace === 'slow'),
  describe,
  flag: ([action]) => faultLabel(describe(action), msg('fault/extend-short', 'longer run')),
  line: ({ forNs, pace }, literal) => `extendFaults(${forNs / nsPerMs}, ${literal(pace)})`,
  parameters: { extendFaults: ['forMs', 'pace'] },
  nemesisMethods: {
    extendFaults(this: VerbHost, forMs: number, pace: 'normal' | 'slow' = 'normal'): void {
      checkArguments(
        'extendFaults',
        { forMs, pace },
        { forMs: millisecondsBetween(0, durationMsMax), pace: aPace },
      );
      this.inject({ kind: 'extendFaults', forNs: Math.round(forMs * nsPerMs), pace });
    },
  },
});

/** The shortest rest of a shortened phase. The runner looks at the phase's end only a few times a second. */
const restMsMin = 1000;

function describeShortening({ forNs }: { readonly forNs: number }): StructuredMessage {
  return msg('fault/shorten', 'end the fault phase after {time}', { time: formatShortDuration(forNs) });
}

export const shortenFaults = fault('shortenFaults', { forNs: wholeNumber(restMsMin * nsPerMs) })({
  does: 'makes the fault phase last for at most `forNs` more, even if `durationMs` has not passed by then',
  family: null,
  whyNotDrawn: breaksNothing,
  apply: (world, { forNs }) => world.shortenFaults(forNs),
  describe: describeShortening,
  flag: ([action]) => faultLabel(describeShortening(action), msg('fault/shorten-short', 'shorter run')),
  line: ({ forNs }) => `shortenFaults(${forNs / nsPerMs})`,
  parameters: { shortenFaults: ['forMs'] },
  nemesisMethods: {
    shortenFaults(this: VerbHost, forMs: number): void {
      checkArguments('shortenFaults', { forMs }, { forMs: millisecondsBetween(restMsMin, durationMsMax) });
      this.inject({ kind: 'shortenFaults', forNs: Math.round(forMs * nsPerMs) });
    },
  },
});

const goesOn = msg('fault/continue', 'the run continues despite the violation');

export const continueFaults = fault(
  'continueFaults',
  {},
)({
  does: 'makes the fault phase last to its planned end, although an invariant has been or will be violated. Otherwise it ends 3 s after that',
  family: null,
  whyNotDrawn: breaksNothing,
  hasEffect: (world) => world.endsAtViolation,
  apply: (world) => world.continueFaults(),
  describe: () => goesOn,
  flag: () => faultLabel(goesOn, msg('fault/extend-short', 'longer run')),
});

/** The nemesis methods of the faults that set the fault phase's length. */
export interface ExtensionMethods {
  /**
   * Makes the fault phase last for at least `forMs` more, even beyond the scenario's `durationMs`. With the
   * `pace` 'slow', each client starts only about 40 operations in that time (default 'normal'). It replaces
   * the previous call, and after `durationMs` it can only shorten the phase.
   */
  extendFaults(forMs: number, pace?: 'normal' | 'slow'): void;
  /** Makes the fault phase last for at most `forMs` more, which must be at least 1,000. */
  shortenFaults(forMs: number): void;
}
