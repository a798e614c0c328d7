// Bug: a follower acknowledges entries before it has synced them.
import { defineCase } from '../../shared.ts';
import { raft } from '../raft.mjs';

export const isExpected = ({ id }) => ['history/linearizability', 'scenario/check'].includes(id);
export const variant = defineCase(import.meta.url, (_, isFixed) => raft(isFixed ? null : 'acks-before-sync'));
export default variant(false);
