/**
 * Warns of a compiled program whose sources have been edited since, because a run of it would show a bug that
 * the user has fixed. The times of files decide only this warning, so they are no input of the run.
 */
import { existsSync, readdirSync, statSync } from 'node:fs';
import { join, relative, sep } from 'node:path';
import { msg } from '../../base/message.ts';
import type { World } from '../../run/world/world.ts';
import { withoutGuard } from '../../world/guard.ts';

const outputName = /[\\/](dist|build|out|lib)(?=[\\/])/g;
const sourceName = /(?<!\.(?:test|spec|d))\.[cm]?tsx?$/;
/** A checkout or an archive writes all its files at about the same time, in any order. */
const toleranceMs = 5000;

/** Adds a warning if `program` is in an output directory, and `src` beside that has newer TypeScript. */
export function warnIfStale(world: World, program: string): void {
  if (program.split(sep).includes('node_modules')) return;
  withoutGuard(() => {
    const match = [...program.matchAll(outputName)].findLast(({ index }) =>
      existsSync(join(program.slice(0, index), 'package.json')),
    );
    if (match === undefined) return;
    const [root, output] = [program.slice(0, match.index), match[1] as string];
    const source = newestIn(join(root, 'src'), sourceName);
    // An incremental build writes only the files that have changed.
    if (source === undefined || source.timeMs <= timeMsOf(program) + toleranceMs) return;
    if (source.timeMs <= (newestIn(join(root, output), /./)?.timeMs ?? 0) + toleranceMs) return;
    world.warn(
      msg(
        'node/stale-build',
        '{source} is newer than everything in {output}, which is what runs. Build the project first, or give node() its TypeScript entry module.',
        { source: relative(root, source.path).replaceAll(sep, '/'), output },
      ),
    );
  });
}

const timeMsOf = (path: string): number => statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;

function newestIn(folder: string, names: RegExp): { path: string; timeMs: number } | undefined {
  if (statSync(folder, { throwIfNoEntry: false })?.isDirectory() !== true) return undefined;
  return readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((name) => names.test(name))
    .map((name) => ({ path: join(folder, name), timeMs: timeMsOf(join(folder, name)) }))
    .sort((a, b) => b.timeMs - a.timeMs)[0];
}
