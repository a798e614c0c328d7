/** The module that `#chunk/*` names in Node. See tools/cached_chunks.mjs. */
export { evaluateChunk as default } from '../runtimes/node/code_cache.ts';
