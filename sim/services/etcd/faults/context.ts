/** What etcd's faults act on. These are interfaces, so that the viewer loads the faults without the server. */
import type { AtlasMode } from '../../../world/disk/faults.ts';
import { faultFor } from '../../../faults/fault.ts';

export interface EtcdFaultContext {
  readonly clients: readonly ClientMachine[];
  machine(member: number): MemberMachine;
  client(client: number): ClientMachine;
  /** Delivers the last messages of a type on this link again. */
  repeat(from: number, to: number, sort: number, last: number): void;
  /** The same, but to another member or truncated. */
  forge(from: number, to: number, sort: number, how: Forgery): void;
  setAtlas(mode: AtlasMode): void;
  hasFailpoint(site: string): boolean;
  /** Sends a membership or leadership request to the member `via`. */
  changeCluster(via: number, request: ClusterRequest, member: number, cause: number): void;
  /** Sends a member this many requests that go through the log. */
  flood(member: number, count: number, cause: number): void;
}

/** Defines a fault of etcd. */
export const etcdFault = faultFor<EtcdFaultContext>();

export interface MemberMachine {
  readonly failpoints: { readonly isArmed: boolean; arm(site: string, skip: number): void; disarm(): void };
  /** It is running and accepts requests. */
  readonly serves: boolean;
  hasBug(bug: string): boolean;
  switchBug(bug: string, on: boolean): void;
}

export interface ClientMachine {
  readonly number: number;
  /** How often it reads an answer of its streams; 0: at once. */
  readonly takeEveryMs: number;
  takeEvery(ms: number): void;
  permits(call: unknown): boolean;
  ask(call: unknown, cause: number): void;
  /** It reads no answer of any kind. */
  readonly isDeaf: boolean;
  setDeaf(deaf: boolean): void;
  /** Sends the requests with these numbers, and waits for none of their answers. */
  sendHostile(first: number, count: number, asAdmin: boolean, cause: number): void;
  /** A call of its is under way. */
  readonly busy: boolean;
  /** Its process is gone. */
  readonly isGone: boolean;
  vanish(): void;
  comeBack(): void;
}

export interface Forgery {
  readonly last: number;
  /** Who gets them. */
  readonly reaches: number;
  /** Of each message this share arrives, in percent. */
  readonly percent: number;
}

export type ClusterRequest = 'addMember' | 'addLearner' | 'removeMember' | 'promoteMember' | 'moveLeader';
