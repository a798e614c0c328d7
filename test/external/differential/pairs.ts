import { EtcdSide } from './etcd_side.ts';
import { MemberSide } from './member_side.ts';
import type { Side } from './side.ts';

export interface Pair {
  readonly ours: Side;
  readonly theirs: Side;
}

/** Creates a detcd server with the same member name and URLs as the given etcd server. */
export type MakeOurs = (theirs: EtcdSide) => Side | Promise<Side>;

function matchingMember({ self }: EtcdSide): Side {
  if (self === null) throw new Error('a ready etcd must list itself as a member');
  return new MemberSide(self);
}

/**
 * Provides fresh pairs of servers to compare: one detcd and one real etcd. To save time, it starts the next
 * etcd while the current one is in use.
 */
export class Pairs {
  private readonly makeOurs: MakeOurs;
  private next: Promise<EtcdSide> | null = null;

  constructor(makeOurs: MakeOurs = matchingMember) {
    this.makeOurs = makeOurs;
  }

  async take(): Promise<Pair> {
    const theirs = await (this.next ?? EtcdSide.start());
    this.next = EtcdSide.start();
    // Avoid an unhandled rejection. The next `take`, if there is one, sees the failure.
    this.next.catch(() => {});
    try {
      return { ours: await this.makeOurs(theirs), theirs };
    } catch (failure) {
      await theirs.stop();
      throw failure;
    }
  }

  /** Stops the etcd that was started in advance and never used. */
  async close(): Promise<void> {
    const unused = await this.next?.catch(() => null);
    this.next = null;
    await unused?.stop();
  }
}
