/** Resolves the paths on the host that a scenario names. They are relative to the file that names them. */
import { existsSync, realpathSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { UsageError } from '../base/usage_error.ts';
import { userFrames } from '../run/world/location.ts';

/** The paths in one call, such as that of `node()`. */
export class HostPaths {
  readonly call: string;
  /** The directory of the calling file. */
  readonly folder: string;

  /** `call` names it in errors, and `stack` locates the calling file. */
  constructor(call: string, stack: string | undefined) {
    const [, caller] = /^at (?:.*? \((?=.*\)$))?(.*):\d+:\d+\)?$/.exec(userFrames(stack)[0] ?? '') ?? [];
    this.call = call;
    this.folder =
      caller === undefined ? '.' : dirname(caller.startsWith('file:') ? fileURLToPath(caller) : caller);
  }

  /** Returns the places that a path may stand for, in the order in which `find` tries them. */
  candidatesFor(path: string): string[] {
    return [...new Set([resolve(this.folder, path), resolve(path)])];
  }

  /**
   * Returns the real path of a file or a directory next to the calling file, or else in the working
   * directory. Throws UsageError if there is none.
   */
  find(path: string, option?: string, exists: (path: string) => boolean = existsSync): string {
    const candidates = this.candidatesFor(path);
    const found = candidates.find((each) => exists(each));
    if (found !== undefined) return existsSync(found) ? realpathSync(found) : found;
    const subject = option === undefined ? '' : `\`${option}\` has "${path}": `;
    throw new UsageError(`${this.call}: ${subject}file not found: ${candidates.join(' or ')}.`);
  }
}

/** Returns the real path of the `program` that `api` was called with. `stack` locates the calling file. */
export function findProgram(api: string, program: string, stack: string | undefined): string {
  return new HostPaths(`${api}('${program}')`, stack).find(program);
}
