import type { MessageTypeName } from '../../../../core/raft/message_names.ts';
import type { MachineList, MachineRef } from '../../../faults/fields.ts';
import type { CrashMode } from '../../../world/disk/faults.ts';
import type { ClientCall, NamedVia } from './client.ts';

/**
 * The action of a failpoint. Only upstream etcd has the last two.
 *
 * - A `CrashMode`: the member loses power, and the mode decides which unsynced writes survive.
 * - `error`: the function fails, as its gofail comment says.
 * - `sleepMs`: the goroutine sleeps this long (at most 60,000), at `times` passes in a row (default 1).
 */
export type FailpointAction = CrashMode | 'error' | { readonly sleepMs: number; readonly times?: number };

/**
 * The methods that etcd's fault types add to the nemesis. Each method is implemented in the `nemesisMethods`
 * field of its fault type's definition.
 */
export interface EtcdFaultMethods {
  /**
   * Arms a failpoint, which fires when the member reaches `site`, after `skip` earlier passes (default 0).
   * `failpointSites` lists the sites. `action` defaults to `random`. Throws UsageError if this etcd lacks
   * the site or the action.
   */
  failpoint(member: MachineRef, site: string, skip?: number, action?: FailpointAction): boolean;
  /**
   * Sends the member `count` no-op requests, each of which adds an entry to the Raft log. Throws UsageError
   * if the member does not accept requests now.
   */
  flood(member: MachineRef, count: number): boolean;
  /**
   * Immediately delivers a second copy of the most recent Raft messages of this type on each link from `from`
   * to `to`. `last` is the number of messages per link (default 1, at most 8).
   */
  repeat(from: MachineList, to: MachineList, type: MessageTypeName, last?: number): void;
  /**
   * Replays the last messages that `from` sent to `to`, optionally truncated or redirected to another member.
   */
  forge(
    from: MachineRef,
    to: MachineRef,
    type: MessageTypeName,
    how?: { readonly last?: number; readonly reaches?: MachineRef; readonly percent?: number },
  ): void;
  /**
   * Makes a client stop reading its watch streams (`true`) or read one response every `takeEveryMs`, so that
   * its member must buffer events. `false` restores normal reading.
   */
  slowClient(client: MachineRef, slow: boolean | { readonly takeEveryMs: number }): void;
  /**
   * Makes a client send an extra request, concurrently with its script. Throws UsageError if the client has
   * died.
   */
  call(client: MachineRef, request: NamedVia<ClientCall>): boolean;
  /**
   * Makes a client send `count` fuzzed requests. They are generated from consecutive seeds, starting at
   * `first` (default: random). With `asAdmin`, they include administrative requests that can stop the
   * cluster.
   */
  sendHostile(
    client: MachineRef,
    count: number,
    which?: { readonly first?: number; readonly asAdmin?: boolean },
  ): void;
  /**
   * Makes a client keep sending requests while it ignores all responses. `false` restores normal behaviour.
   * `deaf` defaults to true.
   */
  deafClient(client: MachineRef, deaf?: boolean): void;
  /**
   * Kills a client's process and its script. Returns false if the client has no pending call, in which case
   * you can try again later.
   */
  vanish(client: MachineRef): boolean;
  /** Replaces a client that was killed by `vanish` with a new process, which has no script and no state. */
  comeBack(client: MachineRef): void;
}
