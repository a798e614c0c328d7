import { copyFileSync, existsSync, mkdirSync, renameSync } from 'node:fs';
import { basename, join } from 'node:path';
import { go } from 'detcd';

/**
 * `go` for the main.go in `folder`. The twin has FIXED=1. If a release has the fix, fixed.mod pins it for the
 * twin: `go mod tidy -modfile=fixed.mod` maintains that file.
 */
export function goProgram(folder, isFixed, options = {}) {
  const usesFixedRelease = isFixed && existsSync(join(folder, 'fixed.mod'));
  return go(usesFixedRelease ? writeTwin(folder) : folder, {
    ...options,
    env: { FIXED: isFixed ? '1' : '0' },
  });
}

/** Copies the program into a module whose go.mod is fixed.mod, and returns its directory. */
function writeTwin(folder) {
  const twin = join(import.meta.dirname, '../node_modules/.cache', basename(folder));
  mkdirSync(twin, { recursive: true });
  for (const [from, to] of Object.entries({
    'main.go': 'main.go',
    'fixed.mod': 'go.mod',
    'fixed.sum': 'go.sum',
  })) {
    // Another process may be compiling the twin, and must not see half a file.
    const part = `${twin}.${crypto.randomUUID()}`;
    copyFileSync(join(folder, from), part);
    renameSync(part, join(twin, to));
  }
  return twin;
}
