/** The module that `#chunk/*` names in Node. It runs before any large chunk: see tools/cached_chunks.ts. */
import { tuneOptimizer } from '../../core/host/optimizer.ts';

export { evaluateChunk as default } from '../host/code_cache.ts';

tuneOptimizer();
