// Bug: the head of a chain passes an entry on before it has synced it.
import { defineCase } from '../../shared.ts';
import { chain } from '../chain.mjs';

export const isExpected = ({ id }) => id === 'history/linearizability';
export const variant = defineCase(import.meta.url, (_, isFixed) =>
  chain(isFixed ? null : 'head-passes-early'),
);
export default variant(false);
