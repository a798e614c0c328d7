// Bug: the tail of a chain acknowledges an entry before it has synced it.
import { defineCase } from '../../shared.ts';
import { chain } from '../chain.mjs';

export const isExpected = ({ id }) => id === 'history/linearizability';
export const variant = defineCase(import.meta.url, (_, isFixed) => chain(isFixed ? null : 'tail-acks-early'));
export default variant(false);
