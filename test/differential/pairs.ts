import { EtcdSide } from './etcd_side.ts';
import { MemberSide } from './member_side.ts';
import type { Side } from './side.ts';

export interface Pair {
  readonly ours: Side;
  readonly theirs: Side;
}

/** Creates the detcd side to match the given etcd side. */
export type MakeOurs = (theirs: EtcdSide) => Side | Promise<Side>;

function matchingMember({ self }: EtcdSide): Side {
  if (self === null) throw new Error('a ready etcd must list itself as a member');
  return new MemberSide(self);
}

/** Provides fresh pairs of sides. It starts the next etcd while the current one is in use. */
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

  /** Stops the unused etcd. */
  async close(): Promise<void> {
    const unused = await this.next?.catch(() => null);
    this.next = null;
    await unused?.stop();
  }
}
