import { grpcCodes } from '../../../core/api/errors.ts';
import type { ClientRequest, ClientResponse } from '../../../core/api/rpcs.ts';
import type { WatchRequest } from '../../../core/api/watch.ts';
import type { ByteString } from '../../../core/base/bytes.ts';
import {
  type Difference,
  type DifferenceCounts,
  differences,
  signingInWithAToken,
  tokensWhileAuthIsOff,
} from './differences.ts';
import { Names, noSuchId } from './names.ts';
import { normalised } from './normalise.ts';
import type { Side } from './side.ts';
import { describeStep, type Identity, anonymous, type Step } from './steps.ts';
import { resolve, type Symbolic } from './symbolic.ts';
import { type WatchMismatch, WatchPairs } from './watch_pairs.ts';

/** Two responses that should have been equal. */
export interface Mismatch {
  /** Position of the step in its sequence. */
  readonly step: number;
  readonly what: string;
  readonly ours: string;
  readonly theirs: string;
}

/**
 * Leases with a shorter TTL than this are revoked at once, because they could expire while a sequence of
 * steps runs.
 */
const lastingSeconds = 30;

export interface Tally {
  calls: number;
  readonly byKind: Map<string, number>;
  readonly differences: DifferenceCounts;
}

/** Runs one sequence of steps against both detcd and a real etcd, and compares every response. */
export class Comparison {
  private readonly ours: Side;
  private readonly theirs: Side;
  private readonly tally: Tally;
  private readonly ourNames = new Names();
  private readonly theirNames = new Names();
  private readonly watches: WatchPairs;

  constructor(ours: Side, theirs: Side, tally: Tally) {
    this.ours = ours;
    this.theirs = theirs;
    this.tally = tally;
    this.watches = new WatchPairs(ours, theirs, this.ourNames, this.theirNames);
  }

  /** Returns the first mismatch, or null. */
  async run(steps: readonly Step[]): Promise<Mismatch | null> {
    const members = await this.call(anonymous, { kind: 'member_list', member_list: {} });
    if (members !== null) return { step: 0, what: 'the list of members before the first step', ...members };
    for (const [position, step] of steps.entries()) {
      const mismatch = await this.step(step);
      if (mismatch !== null) return { step: position, what: describeStep(step), ...mismatch };
    }
    const left = await this.watches.finish();
    return left === null ? null : { step: steps.length - 1, what: 'watches at the end', ...left };
  }

  private async step(step: Step): Promise<WatchMismatch | null> {
    if (step.kind === 'call') {
      const mismatch = await this.call(step.as, step.request);
      return mismatch ?? (await this.watches.compare());
    }
    const ourRequest = resolve<WatchRequest>(step.request, this.ourNames);
    // Open watch streams without a token while auth is disabled. A stream keeps its token, and etcd would
    // reject it then. See `tokensWhileAuthIsOff`.
    const as = this.ourNames.authIsOn ? step.as : anonymous;
    const skipped = differences.find(
      (difference) =>
        difference.skipsWatch?.(ourRequest, this.ourNames, this.watches.receivedBy(as)) === true,
    );
    if (skipped !== undefined) {
      this.tally.differences.count(skipped);
      return null;
    }
    this.ourNames.learnWatch(ourRequest);
    this.count(`watch_${step.request.kind}`);
    const theirRequest = resolve<WatchRequest>(step.request, this.theirNames);
    return this.watches.request(as, ourRequest, theirRequest);
  }

  private count(kind: string): void {
    this.tally.calls++;
    this.tally.byKind.set(kind, (this.tally.byKind.get(kind) ?? 0) + 1);
  }

  private async call(as: Identity, symbolic: Symbolic<ClientRequest>): Promise<WatchMismatch | null> {
    const request = resolve<ClientRequest>(symbolic, this.ourNames);
    const kept = differences.find((difference) => difference.skipsBoth?.(request, this.ourNames) === true);
    if (kept !== undefined) {
      this.tally.differences.count(kept);
      return null;
    }
    const ours = await callSide(this.ours, request, this.ourNames.tokenOf(as));
    const skipped = differences.find((difference) => difference.skipsEtcd?.({ request, ours }) === true);
    if (skipped !== undefined) {
      this.tally.differences.count(skipped);
      return null;
    }
    this.count(request.kind);
    const theirRequest = resolve<ClientRequest>(symbolic, this.theirNames);
    const theirs = await callSide(this.theirs, theirRequest, this.theirToken(as, request));
    this.ourNames.learn(request, ours);
    this.theirNames.learn(theirRequest, theirs);
    const mismatch = this.differ(request, ours, theirs);
    return mismatch ?? (await this.settle(as, request, ours));
  }

  private theirToken(as: Identity, { kind }: ClientRequest): ByteString | undefined {
    const token = this.theirNames.tokenOf(as);
    const leftOut = this.ourNames.authIsOn
      ? kind === 'authenticate' && signingInWithAToken
      : tokensWhileAuthIsOff;
    if (token === undefined || leftOut === false) return token;
    this.tally.differences.count(leftOut);
    return undefined;
  }

  private differ(request: ClientRequest, ours: ClientResponse, theirs: ClientResponse): WatchMismatch | null {
    let older = ours;
    for (const difference of differences) {
      const rewritten = difference.as34?.(older) ?? null;
      if (rewritten !== null) this.tally.differences.count(difference);
      older = rewritten ?? older;
    }
    const ourText = normalised(request, older, this.ourNames);
    const theirText = normalised(request, theirs, this.theirNames);
    if (ourText === theirText) return null;
    const explained = (difference: Difference): boolean =>
      difference.explains?.({ request, ours }, theirs) === true;
    const difference = differences.find(explained);
    if (difference === undefined) return { ours: ourText, theirs: theirText };
    this.tally.differences.count(difference);
    return null;
  }

  /**
   * Cleans up after a request whose effects depend on timing, so that both servers stay in the same state.
   */
  private async settle(
    as: Identity,
    request: ClientRequest,
    ours: ClientResponse,
  ): Promise<WatchMismatch | null> {
    if (ours.kind === 'lease_grant' && ours.lease_grant.TTL < lastingSeconds) {
      const ID = this.ourNames.lastLease;
      return this.call(as, { kind: 'lease_revoke', lease_revoke: { ID } });
    }
    // etcd responds to a membership change before Raft knows that it is applied, and Raft silently drops
    // another change proposed in that window. Committing a no-op entry waits out the window.
    if (request.kind.startsWith('member_') && request.kind !== 'member_list') {
      return this.call(as, { kind: 'lease_revoke', lease_revoke: { ID: noSuchId } });
    }
    return null;
  }
}

/**
 * Sends a request to one of the two servers. A thrown error becomes a response that can never match the other
 * server's, so it is reported as a mismatch.
 */
async function callSide(
  side: Side,
  request: ClientRequest,
  token: ByteString | undefined,
): Promise<ClientResponse> {
  try {
    return await side.call(request, token);
  } catch (error) {
    return {
      kind: 'error',
      code: grpcCodes.INTERNAL,
      message: `${side.name} did not respond: ${String(error)}`,
    };
  }
}
