/** The entry point of the bundle that parsers.ts loads. */
import picomatch from 'picomatch';

export { globSync } from 'tinyglobby';
export { parse as parseYaml } from 'yaml';

/** Whether a path with forward slashes matches a glob. Wildcards skip hidden names. */
export const matchesGlob = (path: string, glob: string): boolean => picomatch(glob, { posix: true })(path);
