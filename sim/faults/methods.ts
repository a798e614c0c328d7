import type { MessageTypeName } from '../../core/raft/message_names.ts';
import type { CrashMode, DiskFaultSettings } from '../world/disk/faults.ts';
import type { DnsMode } from '../world/dns.ts';
import type { Segmentation } from '../world/tcp_segment.ts';
import type { BitRotOptions } from './disk.ts';
import type { MachineList, MachineRef } from './fields.ts';
import type { LetThroughChoice, LinkChange, LinksChange } from './network.ts';
import type { PreemptOptions } from './preemption.ts';

/**
 * The nemesis methods of the generic faults. Each method is implemented in the `nemesisMethods` field of its
 * fault type's definition. The methods are declared again here because the compiler drops docstrings from
 * inferred types.
 *
 * `member` may also be a group or a zone, which stands for each of its members.
 * A method with a `process` parameter acts on that process of the machine, and by default on all of them.
 * A method throws UsageError if its fault is impossible. A result of false means that nothing changed.
 */
export interface FaultMethods {
  /**
   * Simulates a power loss. For SIGKILL, use `kill`. `mode` decides which unsynced writes survive (default
   * 'random'). If `closes` is true, peers see the machine's connections close.
   *
   * If the disk has reported a sync as successful without persisting it, 'random' means 'drop', which
   * leaves a stale database. 'tear' leaves a corrupt one.
   */
  crash(member: MachineRef, mode?: CrashMode, closes?: boolean): void;
  /**
   * Starts a machine that is down, or one that is handling SIGTERM once it has exited. If its page cache
   * still serves data from a failed sync, the machine is power-cycled first. Returns false if it is running:
   * to reboot it, use `bounce`.
   */
  restart(member: MachineRef, process?: string): boolean;
  /** Pauses a running process until `resume`, like SIGSTOP. Its disk keeps working. */
  pause(member: MachineRef, process?: string): void;
  /** Resumes a paused process, which then handles its queued events. */
  resume(member: MachineRef, process?: string): void;
  /**
   * Stalls goroutines of the machine's Go programs at random preemption points, for a while. It replaces the
   * machine's previous `preempt`. The machine must run a Go program.
   */
  preempt(member: MachineRef, options?: PreemptOptions): void;
  /**
   * Sends SIGTERM, and SIGKILL if the process outlives its grace period. It then stays down until `restart`.
   * Returns false if it is not running.
   */
  stop(member: MachineRef, process?: string): boolean;
  /**
   * Sends SIGKILL: the process ends at once and the machine keeps running. Returns false if the process is
   * not running.
   */
  kill(member: MachineRef, process?: string): boolean;
  /**
   * Installs another of the machine's `versions`, newer or older. A running process gets SIGTERM, and that
   * version starts once it has exited. Throws UsageError if there is no such version.
   */
  upgrade(member: MachineRef, version: string, process?: string): void;
  /**
   * Drops all messages from `from` to `to`, or only raft messages of the given types. The reverse direction
   * stays open.
   */
  partitionOneWay(from: MachineList, to: MachineList, types?: readonly MessageTypeName[]): void;
  /**
   * Holds all messages from `from` to `to`, or only raft messages of the given types, until `release` or
   * `heal`.
   */
  hold(from: MachineList, to: MachineList, types?: readonly MessageTypeName[]): void;
  /** Delivers the messages that are held from `from` to `to`. The links keep holding new messages. */
  letThrough(from: MachineList, to: MachineList, choice?: LetThroughChoice): void;
  /** Ends partitions, holds and TCP stalls on these links, and delivers the held messages. */
  release(from: MachineList, to: MachineList): void;
  /** Ends all partitions, holds and TCP stalls, and delivers the held messages. Other faults stay active. */
  heal(): void;
  /**
   * Changes the parameters of every link from now on. An omitted parameter returns to its value in the
   * scenario's `links`, so `{}` restores the normal network. Probabilities are per message, in parts per
   * 10,000.
   */
  links(change: LinksChange): void;
  /**
   * Overrides the parameters of these directed links, replacing any earlier override. Omitted parameters keep
   * the network-wide values, so `{}` removes the override. Probabilities are per message, in parts per
   * 10,000. Delays are in ms.
   */
  link(from: MachineList, to: MachineList, change: LinkChange): void;
  /** Clogs these directed links: messages sent from now on arrive only after `forMs` has passed. */
  clog(from: MachineList, to: MachineList, forMs: number): void;
  /**
   * Resets the open TCP connections between these machines, whichever side opened them. `nth` selects one,
   * counting from 0 for the oldest and wrapping around. Returns false if there is none.
   */
  resetConnections(from: MachineList, to: MachineList, nth?: number): boolean;
  /**
   * Like `resetConnections`, but closes them cleanly, as a proxy does. Both ends read the end of the stream,
   * and data in flight may be lost.
   */
  closeConnections(from: MachineList, to: MachineList, nth?: number): boolean;
  /**
   * Silently drops all segments of the connections that `resetConnections` would select, until `release` or
   * `heal`. New connections work. Returns false if there is none.
   */
  stallConnections(from: MachineList, to: MachineList, nth?: number): boolean;
  /**
   * Makes a NAT or firewall forget the connections that `resetConnections` would select, and silently drop
   * their segments. Nothing ends this fault, not even the recovery phase. New connections work. Returns false
   * if there is none.
   */
  blackholeConnections(from: MachineList, to: MachineList, nth?: number): boolean;
  /**
   * Like `blackholeConnections`, but an end gets a reset in response to its next segment. An end that sends
   * nothing never finds out.
   */
  forgetConnections(from: MachineList, to: MachineList, nth?: number): boolean;
  /** Splits or coalesces these machines' TCP reads, until the mode is set to 'normal'. */
  segmentation(machines: MachineList, mode: Segmentation): void;
  /** Makes these machines' DNS lookups slow, failing or stale, until the mode is set to 'normal'. */
  dns(machines: MachineList, mode: DnsMode): void;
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
  /**
   * Sets a machine's fsync latency: `syncMinMs`, plus a random time with the mean `syncMeanMs` (default 0).
   * With `under`, only files in that folder are affected, and all other files get the default latency.
   * `{ syncMinMs: 0.3, syncMeanMs: 1.7 }` restores that default.
   */
  slowDisk(
    member: MachineRef,
    change: { readonly syncMinMs: number; readonly syncMeanMs?: number; readonly under?: string },
  ): void;
  /**
   * Replaces all fault settings of a machine's disk (see `DiskFaults`). Omitted settings are turned off, so
   * `{}` clears them all.
   *
   * Bit rot, misdirected writes and stale reads affect only the service's `mediaFolder`, unless `mediaUnder`
   * names another folder.
   */
  diskFaults(member: MachineRef, faults: DiskFaultSettings): boolean;
  /**
   * Limits a disk to its current usage plus `spareBytes`. The disk's other faults stay active. `spareBytes`
   * defaults to 0. Each file can still grow to the end of its last block of 4 KiB. `diskFaults(member, {})`
   * frees the space.
   */
  fillDisk(member: MachineRef, spareBytes?: number): boolean;
  /** Stalls the machine's disk: no sync completes until `releaseDisk`. */
  stallDisk(member: MachineRef): boolean;
  /** Ends a stall. The pending syncs complete in order. */
  releaseDisk(member: MachineRef): boolean;
  /** Flips bits in one durable sector of a file, or of any file in a folder. There must be such a sector. */
  rotDisk(member: MachineRef, place?: BitRotOptions): boolean;
  /** Swaps the disks of two machines, which must be down. */
  swapDisks(one: MachineRef, two: MachineRef): boolean;
  /** Replaces the disk of a machine, which must be down, with an empty one. */
  wipeDisk(member: MachineRef): boolean;
  /**
   * Makes the fault phase last for at least `forMs` more, even beyond the scenario's `durationMs`. With the
   * `pace` 'slow', each client starts only about 40 operations in that time (default 'normal'). It replaces
   * the previous call, and after `durationMs` it can only shorten the phase.
   */
  extendFaults(forMs: number, pace?: 'normal' | 'slow'): void;
  /** Makes the fault phase last for at most `forMs` more, which must be at least 1,000. */
  shortenFaults(forMs: number): void;
}
