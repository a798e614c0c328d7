/**
 * The actions that the user can take at a step of a member's recording. Each action forks the run: it keeps
 * the faults up to that step, adds its own, and is then recorded again from the same start. The run itself
 * never changes.
 */
import { isRepair } from '../../sim/faults/classify.ts';
import type { FaultAction, ScheduledFault } from '../../sim/faults/schedule.ts';
import type { ClientCall } from '../../sim/services/etcd/faults/client.ts';
import { builtInFaults } from '../../sim/services/etcd/faults/index.ts';
import type { MemberRecording, MemberStep } from '../model/member_recording.ts';
import type { RecordRequest } from '../model/worker_protocol.ts';

/** The effect of a power loss on unsynced writes. */
export type PowerLossMode = Extract<FaultAction, { kind: 'crash' }>['mode'];

/** How long a member stays down after the user has cut its power. */
const downNs = 300_000_000;
/** How far a fork is recorded after its start. That is enough for a restart and an election. */
const forkNs = 5_000_000_000;
const forkSteps = 200;

/** A recording, and the request that produced it. */
export interface RecordedMember {
  readonly request: RecordRequest;
  readonly recording: MemberRecording;
}

function fork(
  { request, recording }: RecordedMember,
  index: number,
  added: readonly ScheduledFault[],
): RecordRequest {
  const { atNs } = recording.steps[index] as MemberStep;
  // Later repairs stay, or a member that was down at this step would never come back.
  const kept = recording.faultSchedule.filter(
    (fault) => fault.atNs <= atNs || isRepair(fault, builtInFaults, recording),
  );
  const { spec } = request;
  const toNs = atNs + forkNs;
  return {
    ...request,
    spec: {
      ...spec,
      options: { ...spec.options, durationMs: Math.max(spec.options.durationMs ?? 0, Math.ceil(toNs / 1e6)) },
      faultSchedule: [...added, ...kept].toSorted((a, b) => a.atNs - b.atNs),
    },
    member: recording.member,
    toNs,
    stepsMax: index + forkSteps,
  };
}

/** Returns the fork in which the member loses power right after the step `index`, and restarts soon after. */
export function withPowerLoss(recorded: RecordedMember, index: number, mode: PowerLossMode): RecordRequest {
  const { member, steps } = recorded.recording;
  const { atNs, failpoint } = (steps[index] as MemberStep).crashPoint;
  return fork(recorded, index, [
    failpoint === undefined
      ? { atNs, kind: 'crash', member, mode }
      : { atNs, kind: 'failpoint', member, ...failpoint, mode },
    { atNs: atNs + downNs, kind: 'restart', member },
  ]);
}

/** Returns the fork in which the first client sends the member a request right after the step `index`. */
export function withRequest(recorded: RecordedMember, index: number, request: ClientCall): RecordRequest {
  const { member, steps } = recorded.recording;
  const atNs = (steps[index] as MemberStep).atNs + 1;
  return fork(recorded, index, [
    { atNs, kind: 'call', client: 1, request: { ...request, via: member } as ClientCall },
  ]);
}
