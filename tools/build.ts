// `npm run build [-- TARGET...]`: builds the targets of build_targets.ts whose sources have changed. By
// default it builds everything that the packages contain. With `--no-install`, it leaves node_modules as it is.
import { buildTargets } from './build_targets.ts';

const given = process.argv.slice(2).filter((arg) => arg !== '--no-install');
const installs = !process.argv.includes('--no-install');
await buildTargets(given.length > 0 ? given : ['package', 'fleet'], { installs });
