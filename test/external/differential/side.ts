/** One of the two implementations under comparison: a single member with calls and watch streams. */
import type { ClientRequest, ClientResponse } from '../../../core/api/rpcs.ts';
import type { WatchRequest, WatchResponse } from '../../../core/api/watch.ts';
import type { ByteString } from '../../../core/base/bytes.ts';

export interface Side {
  readonly name: string;
  /** Resolves with the response, including etcd errors. Rejects on a transport failure or a crash. */
  call(request: ClientRequest, token?: ByteString): Promise<ClientResponse>;
  openWatch(token?: ByteString): WatchFeed;
  /**
   * Waits for `ms` of this server's time, which is wall time for etcd and virtual time for a simulated
   * member.
   */
  pass(ms: number): Promise<void>;
  stop(): Promise<void>;
}

/** A watch stream and the responses received on it, oldest first. */
export interface WatchFeed {
  readonly received: readonly WatchResponse[];
  send(request: WatchRequest): void;
  /** Waits until the condition holds or the side's timeout passes. */
  until(condition: () => boolean): Promise<void>;
  close(): void;
}

/**
 * The heartbeat interval and election timeout of both servers. They are short, so that a member becomes
 * leader quickly.
 */
export const memberTimes = { heartbeatMs: 10, electionMs: 100 } as const;
