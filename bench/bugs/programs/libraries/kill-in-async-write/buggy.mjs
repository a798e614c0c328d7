import { defineCase } from '../../shared.ts';
import { savingWith } from '../kill-in-write/buggy.mjs';

export { isExpected } from '../kill-in-write/buggy.mjs';
export const variant = defineCase(import.meta.url, savingWith({ ASYNC: '1' }));
export default variant(false);
