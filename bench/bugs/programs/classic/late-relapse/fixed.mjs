import { variant } from './buggy.mjs';

export default variant(true);
