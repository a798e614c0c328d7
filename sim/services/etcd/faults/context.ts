/**
 * The members and clients that etcd's faults act on. They are declared as interfaces so that the viewer can
 * load the fault definitions without loading the etcd server.
 */
import type { MessageTypeName } from '../../../../core/raft/message_names.ts';
import type { CrashMode } from '../../../world/disk/faults.ts';
import { msg, type StructuredMessage } from '../../../base/message.ts';
import { faultFor } from '../../../faults/fault.ts';

export interface EtcdFaultContext {
  readonly clients: readonly ClientMachine[];
  machine(member: number): MemberMachine;
  client(client: number): ClientMachine;
  /** Delivers again the `last` most recent Raft messages of this type that `from` sent to `to`. */
  repeat(from: number, to: number, type: number, last: number): void;
  /** Like `repeat`, but can redirect the messages to another member or truncate them. */
  forge(from: number, to: number, type: number, how: Forgery): void;
  readonly messages: SingleMessages;
  /** Whether a member is a running voter that does not lead, so that its election timer counts down. */
  hasElectionTimer(member: number): boolean;
  /** Makes that timer expire now. */
  timeOut(member: number, cause: number): void;
  /** Returns the failpoints of the members that can have this effect. */
  failpointSites(effect: FailpointEffect): readonly string[];
  /** Returns the further sites at which a checkout of upstream etcd can crash or sleep: its changed lines. */
  changedLines?(): readonly string[];
  /** Sends the member `via` a request to add, remove or promote `member`, or to make it the leader. */
  changeCluster(via: number, request: ClusterRequest, member: number, cause: number): void;
  /** Sends a member `count` no-op requests, each of which adds an entry to the Raft log. */
  flood(member: number, count: number, cause: number): void;
}

/** One message of a directed link: the last one of its type, after skipping `skip` newer ones. */
export interface MessageChoice {
  readonly from: number;
  readonly to: number;
  /** The type of a Raft message. A client's request or response has none. */
  readonly type?: MessageTypeName | undefined;
  readonly skip: number;
}

/** The operations on one message in flight. */
export interface SingleMessages {
  /** Whether the message is on its way. One that a link holds, or that waits at a paused member, is not. */
  isInFlight(choice: MessageChoice): boolean;
  drop(choice: MessageChoice): void;
  delay(choice: MessageChoice, byNs: number): void;
}

/** The fields that the record of each of etcd's faults has besides its rules. Its family is `service`. */
export interface EtcdFaultTraits {
  /**
   * The part of the cluster that may be slow or unavailable for a while after the fault: the fault's
   * `member`, the whole cluster, or nothing if the fault only sends requests, like a client.
   */
  readonly disturbs: 'nothing' | 'member' | 'cluster';
}

/** Defines a fault of etcd. */
export const etcdFault = faultFor<EtcdFaultContext, EtcdFaultTraits>();

/** The `whyNotDrawn` of the faults whose target is etcd's own code. */
export const testsEtcdItself =
  'They test etcd itself, and look like a crash or a delay to your program. The built-in scenarios have them.';

/** Returns why a member cannot be sent a request. */
export function whyNotServing(world: EtcdFaultContext, member: number): StructuredMessage | undefined {
  if (world.machine(member).serves) return undefined;
  return msg('fault/not-serving', 'n{member} is not accepting requests', { member });
}

/** The effect of a failpoint: the member loses power, the goroutine sleeps, or the function fails. */
export type FailpointEffect = 'crash' | 'sleep' | 'error';

/** A `failpoint` fault. With neither `sleepNs` nor `error`, it is a crash. */
export interface ArmedFailpoint {
  readonly site: string;
  readonly skip: number;
  readonly mode?: CrashMode | undefined;
  readonly sleepNs?: number | undefined;
  readonly error?: true | undefined;
  /** The number of passes at which it sleeps (default 1). */
  readonly times?: number | undefined;
}

/** Returns the effect of a `failpoint` fault. */
export function effectOf({ sleepNs, error }: ArmedFailpoint): FailpointEffect {
  return sleepNs !== undefined ? 'sleep' : error === true ? 'error' : 'crash';
}

/** Whether a failpoint's site is a changed line, such as `server/storage/quota.go:152`, and not a name. */
export const isChangedLine = (site: string): boolean => site.includes(':');

/** Returns the reason if this etcd lacks a failpoint, or its effect. */
export function whyNoFailpoint(
  world: EtcdFaultContext,
  failpoint: ArmedFailpoint,
): StructuredMessage | undefined {
  const [{ site }, effect] = [failpoint, effectOf(failpoint)];
  if (world.failpointSites(effect).includes(site)) return undefined;
  if (effect !== 'error' && world.changedLines?.().includes(site) === true) return undefined;
  return msg('etcd/no-failpoint', 'this etcd has no failpoint {site} with the effect {effect}', {
    site,
    effect,
  });
}

/** Returns the number of passes at which a `failpoint` fault fires. */
export function timesOf({ sleepNs, times = 1 }: ArmedFailpoint): number {
  return sleepNs === undefined ? 1 : times;
}

export interface MemberMachine {
  readonly failpoints: {
    readonly isArmed: boolean;
    arm(failpoint: ArmedFailpoint): void;
    disarm(): void;
  };
  /** Whether the member is running and accepts requests. */
  readonly serves: boolean;
  hasBug(bug: string): boolean;
  switchBug(bug: string, on: boolean): void;
}

export interface ClientMachine {
  readonly number: number;
  /** The interval at which the client reads one watch response. 0 means immediately. */
  readonly takeEveryMs: number;
  takeEvery(ms: number): void;
  permits(call: unknown): boolean;
  injectCall(call: unknown, cause: number): void;
  /** Whether the client ignores all responses. */
  readonly isDeaf: boolean;
  setDeaf(deaf: boolean): void;
  /**
   * Sends `count` fuzzed requests without waiting for responses. They are generated from consecutive seeds,
   * starting at `first`.
   */
  sendHostile(first: number, count: number, asAdmin: boolean, cause: number): void;
  /** Whether the client has a pending call. */
  readonly busy: boolean;
  /** Whether the client's process has died. */
  readonly isGone: boolean;
  /** Whether `vanish` is the reason. */
  readonly hasVanished: boolean;
  vanish(): void;
  comeBack(): void;
}

export interface Forgery {
  readonly last: number;
  /** The member that receives the replayed messages. */
  readonly reaches: number;
  /** The percentage of each message's bytes that arrives. */
  readonly percent: number;
}

/** A membership change or leadership transfer that the nemesis can request with `admin`. */
export type ClusterRequest = 'addMember' | 'addLearner' | 'removeMember' | 'promoteMember' | 'moveLeader';
