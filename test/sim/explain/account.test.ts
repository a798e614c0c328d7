import { expect, it } from 'vitest';
import { Account, Rank } from '../../../sim/services/etcd/explain/account.ts';
import type { Past } from '../../../sim/services/etcd/explain/past.ts';

it('draws an arrow for a Raft message, and none for a TCP segment of upstream', () => {
  const hasArrow = (type: string | undefined): boolean => {
    const past = { messageOf: () => ({ type }), placeOf: () => ({ lane: 1, atNs: 0, order: 0 }) };
    const account = new Account(past as unknown as Past);
    account.addMessage(0, Rank.pivot);
    return account.hasPivot;
  };
  expect(['MsgProp', undefined].map(hasArrow)).toEqual([true, false]);
});
