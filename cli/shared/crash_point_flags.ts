/** The flags of `detcd swarm --crash-points`. */
import { Option } from 'commander';
import { nsPerMs } from '../../core/limits.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import {
  type CrashPointFault,
  crashPointFaults,
  type CrashPointSelection,
  downMsMax,
} from '../../sim/search/crash_points.ts';
import { ignoringErrors } from '../../sim/files/leftovers.ts';
import { integer, parseTimeNs } from './flags.ts';

/** The values of `crashPointOptions`. */
export interface CrashPointFlags extends Pick<CrashPointSelection, 'faults' | 'machines' | 'point'> {
  readonly crashPoints?: true;
  /** In milliseconds. */
  readonly downtime?: number;
  readonly maxPoints?: number;
}

/** Defines `--crash-points`. */
export function crashPointsOption(): Option {
  return new Option(
    '--crash-points',
    'instead of the nemesis, try each fault at each I/O boundary, by default of one seed (docs/how-to/crash-points.md)',
  ).conflicts(['time', 'canary']);
}

/** Defines the flags that apply only with `--crash-points`. */
export function crashPointOptions(): Option[] {
  return [
    new Option(
      '--faults <NAMES>',
      `some of ${crashPointFaults.join(',')} (default: kill,crash,tear)`,
    ).argParser((text) => text.split(',').map(parseFault)),
    new Option('--machines <NAMES>', 'comma-separated machines or groups (default: all programs)').argParser(
      (text) => text.split(','),
    ),
    new Option('--downtime <T>', 'virtual time until each fault ends (default: 100ms)').argParser(
      parseDownMs,
    ),
    new Option('--max-points <N>', 'refuse a seed with more points (default: 1000)').argParser(integer(1)),
    new Option('--point <N>', 'try only this point').argParser(integer(1)).conflicts('maxPoints'),
  ];
}

/** Returns undefined without `--crash-points`. */
export function crashPointSelection(flags: CrashPointFlags): CrashPointSelection | undefined {
  const { crashPoints, faults, machines, downtime, maxPoints, point } = flags;
  if (crashPoints !== true) return undefined;
  return {
    ...(faults && { faults }),
    ...(machines && { machines }),
    ...(downtime && { downMs: downtime }),
    ...(maxPoints && { pointsMax: maxPoints }),
    ...(point && { point }),
  };
}

function parseFault(name: string): CrashPointFault {
  const fault = crashPointFaults.find((each) => each === name);
  if (fault !== undefined) return fault;
  throw new UsageError(`there is no fault "${name}": use ${crashPointFaults.join(', ')}.`);
}

function parseDownMs(text: string): number {
  const ms = Number(ignoringErrors(() => parseTimeNs(text))) / nsPerMs;
  if (Number.isInteger(ms) && ms >= 1 && ms <= downMsMax) return ms;
  throw new UsageError(`expected whole milliseconds from 1ms to 1h, such as 500ms or 2s, got "${text}".`);
}
