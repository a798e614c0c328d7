/** Edits the top-level declarations of Go source that gofmt has formatted. No edit moves a line. */

const declarationStart = /^(?:\/\/.*\n)*(?:func|type|var|const|import) /gm;
const groupStart = /^(?:type|var|const) \($/m;
const nameInGroup = /(?<=^\t)\w+/gm;

/** Splits a file before each declaration's comment. The first part ends with the package clause. */
function split(source: string): string[] {
  const starts = [0, ...[...source.matchAll(declarationStart)].map(({ index }) => index)];
  return starts.map((start, index) => source.slice(start, starts[index + 1]));
}

/** Returns the names that a part declares. A method is `Type.Name`. */
function namesIn(part: string): string[] {
  const group = groupStart.exec(part);
  if (group !== null) return part.slice(group.index).match(nameInGroup) ?? [];
  const [, receiver, name] = /^(?:func|type|var|const) (?:\((?:\w+ )?\*?(\w+)\) )?(\w+)/m.exec(part) ?? [];
  return name === undefined ? [] : [receiver === undefined ? name : `${receiver}.${name}`];
}

/** Returns the names that a file declares. A method is `Type.Name`. */
export function declaredNames(source: string): string[] {
  return split(source).flatMap(namesIn);
}

/** Removes declarations, and the imports that only they used. */
export function withoutDeclarations(source: string, names: ReadonlySet<string>): string {
  const parts = split(source).map((part) => {
    // A blank name keeps the values of `iota`.
    if (groupStart.test(part)) return part.replaceAll(nameInGroup, (name) => (names.has(name) ? '_' : name));
    return namesIn(part).some((name) => names.has(name)) ? part.replaceAll(/.+/g, '') : part;
  });
  const code = parts.join('').replaceAll(/\/\/.*|\/\*[^]*?\*\//g, '');
  const prune = (line: string, keyword: string, alias: string | undefined, path: string): string => {
    const name = alias ?? path.split('/').at(-1);
    if (name === '_' || new RegExp(`(?<![\\w.])${name}\\.`).test(code)) return line;
    // `go:linkname` needs this import.
    return path === 'unsafe' ? `${keyword}_ "unsafe"` : '';
  };
  return parts
    .map((part) =>
      /^import /m.test(part) ? part.replaceAll(/^(\t|import )(?:(\w+) )?"(.+?)"/gm, prune) : part,
    )
    .join('');
}

/** Removes a file's build constraint, except the version of the language that it selects. */
export function withoutConstraint(source: string): string {
  const end = source.search(/^package\s/m);
  const header = source.slice(0, end).replaceAll(/^\/\/(?:go:build|\s*\+build)\s.*/gm, (line) => {
    const version = /^\/\/go:build (?:[^|]*&& )?(go1\.\d+)(?: &&|\s*$)/.exec(line)?.[1];
    return version === undefined ? '' : `//go:build ${version}`;
  });
  return header + source.slice(end);
}

/** Gives a body to each function that is written in assembly. `body` returns its statements. */
export function withBodies(source: string, body: (name: string) => string): string {
  return source.replaceAll(
    /^((?:\/\/go:\w+\r?\n)*)(func (\w+)\([^\n/]*?[\w)])[ \t]*(?:\/\/.*)?$/gm,
    (all, directives: string, signature: string, name: string) =>
      source.includes(`//go:linkname ${name} `)
        ? all
        : `${directives.replaceAll(/.+/g, '')}${signature} { ${body(name)} }`,
  );
}

/**
 * Changes the table of mappings in `syscall` and in golang.org/x/sys/unix to use a mapping's first byte as
 * its key. The last byte of a long mapping is outside its window (see mappings.ts), and may be in Go's heap,
 * where the garbage collector would reject a pointer to it.
 */
export function withMappingsKeyedByStart(source: string): string {
  return source.replaceAll(/&(\w+)\[cap\(\1\)-1\]/g, '&$1[0]');
}
