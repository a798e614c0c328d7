/** Finds the tsconfig.json of a file, with all that it extends recorded as inputs (sim/host/inputs.ts). */
import { dirname } from 'node:path';
import { getTsconfig, type TsConfigResult } from 'get-tsconfig';
import { hostFiles } from '../../host/inputs.ts';

/** get-tsconfig asks its cache before each call of `fs`, with a key such as `existsSync:PATH`. */
class TrackedReads extends Map<string, unknown> {
  override get(key: string): unknown {
    const [, call, path = ''] = /^(existsSync|readFileSync):(.*?)(?::utf8)?$/s.exec(key) ?? [];
    if (call === undefined) return super.get(key);
    return call === 'existsSync' ? hostFiles.entry(path) !== null : hostFiles.text(path);
  }
}

/** Returns the tsconfig.json that applies to a real file. Throws if it is invalid. */
export function findTsconfig(file: string): TsConfigResult | null {
  return getTsconfig(dirname(file), 'tsconfig.json', new TrackedReads());
}
