// Bug: a member that has restarted appends a delta that responds to a digest from before the restart.
import { defineCase } from '../../shared.ts';
import { gossip } from '../gossip.mjs';

export const isExpected = ({ id }) => id === 'eventually/converged';
export const variant = defineCase(import.meta.url, (_, isFixed) => gossip(isFixed ? null : 'accepts-gap'));
export default variant(false);
