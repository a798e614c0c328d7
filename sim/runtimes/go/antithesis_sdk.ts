/**
 * Builds a program that depends on Antithesis's Go SDK, so that assertions.ts receives its assertions.
 *
 * The SDK's own code evaluates each assertion and encodes the JSON record of its local output. Only the
 * handler that would write the record to a file is replaced, by a call of the simulator. That handler needs
 * cgo before v0.5, and in v0.9 it reports a failure unless it has cgo.
 *
 * An assertion that never runs has no record, so the sources are searched for assertions too.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { GoPackage } from './linux_files.ts';
import { overlayFile } from './overlay.ts';
import type { GoPatch } from './patch.ts';

/** The SDK's module path. */
export const sdkModule = 'github.com/antithesishq/antithesis-sdk-go';
/** The SDK's build tags. Its `-default-no-op` versions do nothing without `on`. */
export const SdkTag = { on: 'enable_antithesis_sdk', off: 'no_antithesis_sdk' } as const;
const assertPackage = `${sdkModule}/assert`;

/** Whether an import path, or a file without its module's version, belongs to the SDK. */
export const isInSdk = (path: string): boolean => path.startsWith(`${sdkModule}/`);

/** Returns the patch that replaces the SDK's handlers. Increase its number when this file changes a build. */
export function createSdkPatch(): GoPatch {
  const handler = overlayFile('antithesis.go');
  return {
    recipe: [1, handler],
    appliesTo: (path) => path === `${sdkModule}/internal`,
    edit(name, sources) {
      const handlerFiles = [...sources.keys()].filter((file) => /^(?:emit|voidstar_)/.test(file));
      const files = new Map(handlerFiles.map((file) => [file, `package ${name}\n`]));
      return { files: files.set('detcd.go', handler), hooks: [] };
    },
  };
}

/** An assertion that a program contains. */
export interface GoAssertion {
  /** The SDK identifies an assertion by its message. */
  readonly message: string;
  /** Whether some run should reach it. False for `Unreachable` and `AlwaysOrUnreachable`. */
  readonly isGoal: boolean;
  readonly isDependency: boolean;
}

/** Returns the assertions in these packages whose message is a string literal. */
export function findAssertions(packages: readonly GoPackage[]): GoAssertion[] {
  const importers = packages.filter(
    (each) => each.Imports?.includes(assertPackage) && !isInSdk(each.ImportPath),
  );
  return importers.flatMap(({ Dir = '', GoFiles = [], Module }) =>
    GoFiles.flatMap((name) =>
      assertionsIn(readFileSync(join(Dir, name), 'utf8'), Module?.Version !== undefined),
    ),
  );
}

/** A comment, a string, a raw string, a rune, a name with its qualifiers, or any other character. */
const goToken = /\/\/.*|\/\*[^]*?\*\/|"(?:\\.|[^"\\])*"|`[^`]*`|'(?:\\.|[^'\\])*'|[\w.]+|\S/g;
const assertionName =
  /^(?:Reachable|Unreachable|(?:Always|Sometimes)(?:OrUnreachable|Some|All|(?:Greater|Less)Than(?:OrEqualTo)?)?)$/;

function assertionsIn(source: string, isDependency: boolean): GoAssertion[] {
  if (!source.includes(assertPackage)) return [];
  const tokens = (source.match(goToken) ?? []).filter((token) => !/^\/[/*]/.test(token));
  const importAt = tokens.indexOf(`"${assertPackage}"`);
  if (importAt < 0) return [];
  const qualifier = qualifierOf(tokens[importAt - 1] ?? '');
  return tokens.flatMap((token, at) => {
    if (!token.startsWith(qualifier) || !assertionName.test(token.slice(qualifier.length))) return [];
    // Every assertion ends with its message and its details.
    const message = literalOf(argumentsAt(tokens, at + 1).at(-2) ?? []);
    return message === null ? [] : { message, isGoal: !token.endsWith('Unreachable'), isDependency };
  });
}

/** Returns the prefix of the package's functions, given the token before its import path. */
function qualifierOf(token: string): string {
  if (token === '.') return '';
  const isAlias = /^\w+$/.test(token) && token !== 'import';
  return isAlias ? `${token}.` : 'assert.';
}

/** Returns the tokens of each argument of a call, or nothing if no call starts here. */
function argumentsAt(tokens: readonly string[], start: number): string[][] {
  const afterTypes = tokens[start] === '[' ? tokens.indexOf(']', start) + 1 : start;
  if (tokens[afterTypes] !== '(') return [];
  const args: string[][] = [[]];
  let depth = 0;
  for (const token of tokens.slice(afterTypes + 1)) {
    if ('([{'.includes(token)) depth++;
    if (')]}'.includes(token)) depth--;
    if (depth < 0) break;
    if (token === ',' && depth === 0) args.push([]);
    else args.at(-1)?.push(token);
  }
  // A call may end with a comma.
  return args.filter((each) => each.length > 0);
}

/** Returns the value of a string literal. Null for any other expression, or an escape that JSON lacks. */
function literalOf([token = '', ...rest]: readonly string[]): string | null {
  if (rest.length > 0) return null;
  if (token.startsWith('`')) return token.slice(1, -1).replaceAll('\r', '');
  try {
    return JSON.parse(token) as string;
  } catch {
    return null;
  }
}
