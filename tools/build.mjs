// `npm run build [-- TARGET...]`: builds the targets of build_targets.mjs whose sources have changed. By
// default it builds everything that the packages contain.
import { build } from './build_targets.mjs';

const given = process.argv.slice(2);
await build(...(given.length > 0 ? given : ['package', 'fleet']));
