// Finds the files that rewrite something when DETCD_UPDATE is set. It reads the sources, so there is no list to keep.
import { posix } from 'node:path';

interface Updater {
  /** A test or a script that reads the variable, itself or through a function that it imports. */
  path: string;
  /** The reason in its comment "`npm run renew` skips this file: REASON." */
  skipReason?: string;
}

/** Matches a read of the variable, but not `DETCD_UPDATE=1` in a message or a field that sets it. */
const read = /\bDETCD_UPDAT[E]\b(?![=:])/;
const comments = /\/\*[^]*?\*\/|^\s*\/\/.*/gm;
const declaration = /^(?:export )?(?:async )?(?:function\*?|const|let|class) (\w+)/;

const skipReasonOf = (text: string) =>
  /`npm run renew` skips this file: (.*?)\.(?: |$)/.exec(
    text.replaceAll(/\s*\n\s*(?:\*|\/\/)?\s*/g, ' '),
  )?.[1];

/**
 * Returns a module's top-level names that depend on the variable, or null if no part of the module does.
 * @param imported The imported names that depend on it.
 */
function dependentNames(code: string, imported: string[]) {
  if (imported.length === 0 && !read.test(code)) return null;
  const names = new Set(imported);
  const statements = code.split(/^(?=[a-z])/m);
  for (let size = -1; size < names.size;) {
    size = names.size;
    for (const statement of statements) {
      const name = declaration.exec(statement)?.[1];
      const depends = read.test(statement) || statement.split(/\W+/).some((word) => names.has(word));
      if (name !== undefined && depends) names.add(name);
    }
  }
  return names;
}

/**
 * Returns the updaters among the sources.
 * @param sources The text of each module, by its path from the root.
 */
export function findUpdaters(sources: ReadonlyMap<string, string>): Updater[] {
  const known = new Map<string, Set<string> | null>();
  const imported = new Set<string>();

  function namesOf(path: string): Set<string> | null {
    if (known.has(path)) return known.get(path) ?? null;
    known.set(path, null);
    const text = sources.get(path) ?? '';
    const names = [...text.matchAll(/^(?:import|export) \{([^}]*)\} from '(\.[^']*)'/gm)].flatMap(
      ([, list = '', from = '']) => {
        const target = posix.join(posix.dirname(path), from);
        const theirs = namesOf(target);
        if (theirs === null || skipReasonOf(sources.get(target) ?? '') !== undefined) return [];
        imported.add(target);
        const pairs = list.split(',').map((each) => each.trim().split(' as '));
        return pairs.flatMap(([name = '', local = name]) => (theirs.has(name) ? local : []));
      },
    );
    known.set(path, dependentNames(text.replaceAll(comments, ''), names));
    return known.get(path) ?? null;
  }

  return [...sources]
    .filter(([path]) => namesOf(path) !== null)
    .filter(([path]) => !imported.has(path))
    .map(([path, text]) => {
      const skipReason = skipReasonOf(text);
      return { path, ...(skipReason !== undefined && { skipReason }) };
    });
}
