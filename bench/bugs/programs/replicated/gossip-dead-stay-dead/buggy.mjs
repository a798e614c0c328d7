// Bug: a member never contacts a peer that it has declared dead, so a partition may never heal.
import { defineCase } from '../../shared.ts';
import { gossip } from '../gossip.mjs';

export const isExpected = ({ id }) => id === 'eventually/converged';
export const variant = defineCase(import.meta.url, (_, isFixed) => gossip(isFixed ? null : 'dead-stay-dead'));
export default variant(false);
