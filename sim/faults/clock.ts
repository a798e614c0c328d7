/**
 * Clock faults. Drift and freezing affect both monotonic time, which drives all timers, and wall-clock time.
 * A step affects only wall-clock time. Monotonic time never goes backwards.
 */
import { nsPerMs } from '../../core/limits.ts';
import { wholeNumber } from '../base/input.ts';
import { msg, type StructuredMessage } from '../base/message.ts';
import { clockStepNsMax, driftPpmMax } from '../world/time.ts';
import {
  formatShortDuration,
  fault,
  faultLabel,
  formatMilliseconds,
  namesIn,
  smaller,
  type VerbHost,
} from './fault.ts';
import { aMachine, checkArguments, type MachineRef, millisecondsBetween } from './fields.ts';

const paceOf = (ppm: number): StructuredMessage =>
  ppm > 0 ? msg('fault/fast', 'fast') : msg('fault/slow', 'slow');

const clockDrift = fault('clockDrift', { member: aMachine, ppm: wholeNumber(-driftPpmMax, driftPpmMax) })({
  does: "makes a machine's clock run fast or slow, by up to 500,000 ppm",
  family: 'clock',
  whyNotDrawn: null,
  hasEffect: (world, action) => action.ppm !== world.machine(action.member).clock.driftPpm,
  apply: (world, action) => world.machine(action.member).clock.run({ driftPpm: action.ppm }),
  restoresMachine: ({ number, clock }) =>
    clock.driftPpm === 0 ? [] : [{ kind: 'clockDrift', member: number, ppm: 0 }],
  describe: (action, nameOf) =>
    action.ppm === 0
      ? msg('fault/clock-true', 'the clock of {machine} runs at normal speed', {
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
      return faultLabel(
        msg('fault/clock-true-flag', 'clock of {machines} runs at normal speed', {
          machines: namesIn(actions, nameOf),
        }),
        msg('fault/clock-true-short', 'no drift'),
      );
    return faultLabel(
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
  parameters: { clockDrift: ['member', 'ppm'] },
  nemesisMethods: {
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
      ['right', msg('fault/menu-true-clock', 'runs at normal speed'), { kind: 'clockDrift', member, ppm: 0 }],
    ];
  },
});

const breaksLeases = 'A frozen clock breaks every lease. A pause has the tolerable effects.';

const clockFreeze = fault('clockFreeze', { member: aMachine })({
  does: "freezes a machine's clock until `clockThaw`, while its process keeps running",
  family: 'clock',
  whyNotDrawn: breaksLeases,
  hasEffect: (world, action) => !world.machine(action.member).clock.frozen,
  apply: (world, action) => world.machine(action.member).clock.run({ frozen: true }),
  describe: (action, nameOf) =>
    msg('fault/clock-freeze', 'freeze the clock of {machine}', { machine: nameOf(action.member) }),
  flag: (actions, nameOf) =>
    faultLabel(
      msg('fault/clock-freeze-flag', 'clock of {machines} is frozen', {
        machines: namesIn(actions, nameOf),
      }),
      msg('fault/clock-freeze-short', 'freeze clock {machines}', { machines: namesIn(actions, nameOf) }),
    ),
  line: (action) => `freezeClock(${action.member})`,
  parameters: { freezeClock: ['member'] },
  nemesisMethods: {
    freezeClock(this: VerbHost, member: MachineRef): void {
      this.inject({ kind: 'clockFreeze', member });
    },
  },
  menu(target) {
    if (target.kind !== 'member') return [];
    const { member } = target;
    return [['freeze', msg('fault/menu-freeze', 'freeze'), { kind: 'clockFreeze', member }]];
  },
});

const clockThaw = fault('clockThaw', { member: aMachine })({
  does: 'resumes a frozen clock from the time at which it froze',
  family: null,
  whyNotDrawn: breaksLeases,
  ends: ['clockFreeze'],
  hasEffect: (world, action) => world.machine(action.member).clock.frozen,
  apply: (world, action) => world.machine(action.member).clock.run({ frozen: false }),
  restoresMachine: ({ number, clock }) => (clock.frozen ? [{ kind: 'clockThaw', member: number }] : []),
  describe: (action, nameOf) =>
    msg('fault/clock-thaw', 'thaw the clock of {machine}', { machine: nameOf(action.member) }),
  flag: (actions, nameOf) =>
    faultLabel(
      msg('fault/clock-thaw-flag', 'clock of {machines} is thawed', { machines: namesIn(actions, nameOf) }),
      msg('fault/clock-thaw-short', 'thaw clock {machines}', { machines: namesIn(actions, nameOf) }),
    ),
  repairs: () => true,
  line: (action) => `thawClock(${action.member})`,
  parameters: { thawClock: ['member'] },
  nemesisMethods: {
    thawClock(this: VerbHost, member: MachineRef): void {
      this.inject({ kind: 'clockThaw', member });
    },
  },
  menu(target) {
    if (target.kind !== 'member') return [];
    const { member } = target;
    return [['thaw', msg('fault/menu-thaw', 'thaw'), { kind: 'clockThaw', member }]];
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
  does: "steps a machine's wall clock forward or back, by up to 30 days",
  family: 'clock',
  whyNotDrawn: null,
  hasEffect: (_, action) => action.byNs !== 0,
  apply: (world, action) => world.machine(action.member).clock.step(action.byNs),
  restoresMachine: ({ number, clock }) =>
    clock.steppedNs === 0 ? [] : [{ kind: 'clockStep', member: number, byNs: -clock.steppedNs }],
  describe: (action, nameOf) =>
    msg('fault/clock-step', 'set the wall clock of {machine} {step}', {
      machine: nameOf(action.member),
      step: describeStep(action.byNs, formatMilliseconds),
    }),
  flag: (actions, nameOf) => {
    const step = describeStep(actions[0].byNs, formatShortDuration);
    return faultLabel(
      msg('fault/clock-step-flag', 'wall clock of {machines} is set {step}', {
        machines: namesIn(actions, nameOf),
        step,
      }),
      msg('fault/clock-step-short', 'clock {step}', { step }),
    );
  },
  shrink: (action) => smaller(action.byNs, 1000).map((byNs) => ({ ...action, byNs })),
  line: (action) => `clockStep(${action.member}, ${action.byNs / nsPerMs})`,
  parameters: { clockStep: ['member', 'ms'] },
  nemesisMethods: {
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

/** The nemesis methods of the clock faults. */
export interface ClockFaultMethods {
  /**
   * Makes the machine's clock run fast by `ppm` parts per million, or slow if `ppm` is negative. The limit is
   * 500,000 either way. 0 ends the drift.
   */
  clockDrift(member: MachineRef, ppm: number): void;
  /**
   * Freezes the machine's clock until `thawClock`. The process keeps running, but none of its timers fire.
   */
  freezeClock(member: MachineRef): void;
  /** Restarts a frozen clock from the reading at which it stopped. */
  thawClock(member: MachineRef): void;
  /**
   * Steps the machine's wall clock forward by `ms`, or back if `ms` is negative, by up to 30 days. Monotonic
   * time and timers are not affected.
   */
  clockStep(member: MachineRef, ms: number): void;
}

export const clockFaults = [clockDrift, clockFreeze, clockThaw, clockStep] as const;
