// Bug: a member shares a value before it has synced it, so it reuses that position after a power loss.
import { defineCase } from '../../shared.ts';
import { gossip } from '../gossip.mjs';

export const isExpected = ({ id }) => id === 'eventually/converged';
export const variant = defineCase(import.meta.url, (_, isFixed) =>
  gossip(isFixed ? null : 'shares-before-sync'),
);
export default variant(false);
