/**
 * Faults of machines' clocks. Drift and freezing concern monotonic time, by which all timers fall due, and the time of day; a step concerns
 * only the time of day. Monotonic time never goes back.
 */
import { nsPerMs } from '../../core/limits.ts';
import { wholeNumber } from '../base/input.ts';
import { msg, type StructuredMessage } from '../base/message.ts';
import { clockStepNsMax, driftPpmMax } from '../world/time.ts';
import { durationText, fault, flagOf, milliseconds, namesIn, smaller, type VerbHost } from './fault.ts';
import { aMachine, checkArguments, type MachineRef, millisecondsBetween } from './fields.ts';

const paceOf = (ppm: number): StructuredMessage =>
  ppm > 0 ? msg('fault/fast', 'fast') : msg('fault/slow', 'slow');

const clockDrift = fault('clockDrift', { member: aMachine, ppm: wholeNumber(-driftPpmMax, driftPpmMax) })({
  does: "a member's clock runs too fast or too slow, up to 500,000 ppm",
  permits: (world, action) => action.ppm !== world.machine(action.member).clock.driftPpm,
  apply: (world, action) => world.machine(action.member).clock.run({ driftPpm: action.ppm }),
  restoresMachine: ({ number, clock }) =>
    clock.driftPpm === 0 ? [] : [{ kind: 'clockDrift', member: number, ppm: 0 }],
  describe: (action, nameOf) =>
    action.ppm === 0
      ? msg('fault/clock-true', 'the clock of {machine} runs as it should', {
          machine: nameOf(action.member),
        })
      : msg('fault/clock-drift', 'the clock of {machine} runs {ppm} ppm too {pace}', {
          machine: nameOf(action.member),
          ppm: Math.abs(action.ppm),
          pace: paceOf(action.ppm),
        }),
  flag: (actions, nameOf) => {
    const [ppm, pace] = [Math.abs(actions[0].ppm), paceOf(actions[0].ppm)];
    if (ppm === 0)
      return flagOf(
        msg('fault/clock-true-flag', 'clock of {machines} runs true', { machines: namesIn(actions, nameOf) }),
        msg('fault/clock-true-short', 'true clock'),
      );
    return flagOf(
      msg('fault/clock-drift-flag', 'clock of {machines} runs {ppm} ppm {pace}', {
        machines: namesIn(actions, nameOf),
        ppm,
        pace,
      }),
      msg('fault/clock-drift-short', '{ppm} ppm {pace} {machines}', {
        ppm,
        pace,
        machines: namesIn(actions, nameOf),
      }),
    );
  },
  repairs: (action) => action.ppm === 0,
  shrink: (action) => smaller(action.ppm, 10).map((ppm) => ({ ...action, ppm })),
  line: (action) => `clockDrift(${action.member}, ${action.ppm})`,
  verbs: {
    /** The member's clock runs too fast by so many parts per million, too slow if negative (up to 500,000 either way); 0 ends it. */
    clockDrift(this: VerbHost, member: MachineRef, ppm: number): void {
      this.inject({ kind: 'clockDrift', member, ppm });
    },
  },
  menu(target) {
    if (target.kind !== 'member') return [];
    const { member } = target;
    return [
      ['fast', msg('fault/menu-fast-clock', 'runs 10 % fast'), { kind: 'clockDrift', member, ppm: 100_000 }],
      [
        'slow-clock',
        msg('fault/menu-slow-clock', 'runs 10 % slow'),
        { kind: 'clockDrift', member, ppm: -100_000 },
      ],
      ['right', msg('fault/menu-true-clock', 'runs as it should'), { kind: 'clockDrift', member, ppm: 0 }],
    ];
  },
});

const clockFreeze = fault('clockFreeze', { member: aMachine })({
  does: "a member's clock stands still, until `clockThaw`; its process goes on",
  permits: (world, action) => !world.machine(action.member).clock.frozen,
  apply: (world, action) => world.machine(action.member).clock.run({ frozen: true }),
  describe: (action, nameOf) =>
    msg('fault/clock-freeze', 'the clock of {machine} stands still', { machine: nameOf(action.member) }),
  flag: (actions, nameOf) =>
    flagOf(
      msg('fault/clock-freeze-flag', 'clock of {machines} stands still', {
        machines: namesIn(actions, nameOf),
      }),
      msg('fault/clock-freeze-short', 'freeze clock {machines}', { machines: namesIn(actions, nameOf) }),
    ),
  line: (action) => `freezeClock(${action.member})`,
  verbs: {
    /** The member's clock stands still while its process goes on: no timer falls due, until `thawClock`. */
    freezeClock(this: VerbHost, member: MachineRef): void {
      this.inject({ kind: 'clockFreeze', member });
    },
  },
  menu(target) {
    if (target.kind !== 'member') return [];
    const { member } = target;
    return [['freeze', msg('fault/menu-freeze', 'stands still'), { kind: 'clockFreeze', member }]];
  },
});

const clockThaw = fault('clockThaw', { member: aMachine })({
  does: 'the clock goes on where it was',
  permits: (world, action) => world.machine(action.member).clock.frozen,
  apply: (world, action) => world.machine(action.member).clock.run({ frozen: false }),
  restoresMachine: ({ number, clock }) => (clock.frozen ? [{ kind: 'clockThaw', member: number }] : []),
  describe: (action, nameOf) =>
    msg('fault/clock-thaw', 'the clock of {machine} goes on', { machine: nameOf(action.member) }),
  flag: (actions, nameOf) =>
    flagOf(
      msg('fault/clock-thaw-flag', 'clock of {machines} goes on', { machines: namesIn(actions, nameOf) }),
      msg('fault/clock-thaw-short', 'thaw clock {machines}', { machines: namesIn(actions, nameOf) }),
    ),
  repairs: () => true,
  line: (action) => `thawClock(${action.member})`,
  verbs: {
    thawClock(this: VerbHost, member: MachineRef): void {
      this.inject({ kind: 'clockThaw', member });
    },
  },
  menu(target) {
    if (target.kind !== 'member') return [];
    const { member } = target;
    return [['thaw', msg('fault/menu-thaw', 'goes on'), { kind: 'clockThaw', member }]];
  },
});

function describeStep(byNs: number, format: (ns: number) => string): StructuredMessage {
  const time = format(Math.abs(byNs));
  return byNs > 0
    ? msg('fault/step-forward', '{time} forward', { time })
    : msg('fault/step-back', '{time} back', { time });
}

const stepMs = millisecondsBetween(-clockStepNsMax / nsPerMs, clockStepNsMax / nsPerMs);

const clockStep = fault('clockStep', {
  member: aMachine,
  byNs: wholeNumber(-clockStepNsMax, clockStepNsMax),
})({
  does: "sets a member's time of day forward or back, up to 30 days at once",
  permits: (_, action) => action.byNs !== 0,
  apply: (world, action) => world.machine(action.member).clock.step(action.byNs),
  restoresMachine: ({ number, clock }) =>
    clock.steppedNs === 0 ? [] : [{ kind: 'clockStep', member: number, byNs: -clock.steppedNs }],
  describe: (action, nameOf) =>
    msg('fault/clock-step', 'set the time of day of {machine} {step}', {
      machine: nameOf(action.member),
      step: describeStep(action.byNs, milliseconds),
    }),
  flag: (actions, nameOf) => {
    const step = describeStep(actions[0].byNs, durationText);
    return flagOf(
      msg('fault/clock-step-flag', 'time of day of {machines} is set {step}', {
        machines: namesIn(actions, nameOf),
        step,
      }),
      msg('fault/clock-step-short', 'clock {step}', { step }),
    );
  },
  shrink: (action) => smaller(action.byNs, 1000).map((byNs) => ({ ...action, byNs })),
  line: (action) => `clockStep(${action.member}, ${action.byNs / nsPerMs})`,
  verbs: {
    /** Sets the member's time of day forward, or back if negative. Its monotonic time, and with it its timers, go on as they were. */
    clockStep(this: VerbHost, member: MachineRef, ms: number): void {
      checkArguments('clockStep', { ms }, { ms: stepMs });
      this.inject({ kind: 'clockStep', member, byNs: Math.round(ms * nsPerMs) });
    },
  },
  menu(target) {
    if (target.kind !== 'member') return [];
    const { member } = target;
    return [
      [
        'forward',
        msg('fault/menu-step-forward', 'set 10 s forward'),
        { kind: 'clockStep', member, byNs: 10_000_000_000 },
      ],
      [
        'back',
        msg('fault/menu-step-back', 'set 10 s back'),
        { kind: 'clockStep', member, byNs: -10_000_000_000 },
      ],
    ];
  },
});

export const clockFaults = [clockDrift, clockFreeze, clockThaw, clockStep] as const;
