/** A setup file. Without the cache, each worker would strip the types of the whole product again. */
import { enableCompileCache } from 'node:module';
import { join } from 'node:path';

enableCompileCache(join(import.meta.dirname, '../../dist/compile_cache'));
