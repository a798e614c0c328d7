/** The generic simulator names no service and no runtime. Its comments may use one as an example. */
import { parseSync } from 'vite';
import { expect, it } from 'vitest';
import { genericDirectories, type Source, sources } from './sources.ts';

/** Each of these is a name wherever it is a word of an identifier, a string or a path. */
const words = /^(?:etcd|postgres(?:ql)?|redis|valkey|sqlite|zookeeper|multiraft|lab|goroutine|posix)s?$/;
/** Go and Node are also ordinary words, so they count only as a kind, or as a name in a sentence. */
const runtimeNames = /^(?:go|node)$|(?<=\w )(?:Go|Node)\b|^Node\.js\b/g;
const goIdentifiers = /^go(?:Args|Test|Program|Build)|(?:^|[a-z])Go[A-Z](?!ack)/;

/** The names that users have stored, with every occurrence in the file that declares them. */
const storedNames: Readonly<Record<string, readonly string[]>> = {
  // The option `etcd` of a run: its type, the function that picks it, and its schema.
  'sim/trace/service_overrides.ts': ['etcd', 'etcd', 'etcd', 'etcd', 'etcd'],
  // A value of a warning's `leaked`, in a trace and in a swarm's results: its type and its schema.
  'sim/trace/run_info.ts': ['goroutine'],
  'sim/trace/run_info_schema.ts': ['goroutine'],
  // A value of a detail's `role`, in a stored violation.
  'sim/trace/violation.ts': ['goroutines'],
  // `<go> PACKAGE`, the name of a build in a stored fingerprint.
  'sim/trace/fingerprint.ts': ['go'],
};

interface SyntaxNode {
  readonly type?: string;
  readonly start?: number;
  readonly name?: string;
  readonly key?: SyntaxNode;
  readonly value?: unknown;
}

/** Returns the identifiers, strings and patterns of a file, without those that are only documentation. */
function tokensOf({ path, text }: Pick<Source, 'path' | 'text'>): {
  identifiers: string[];
  strings: string[];
} {
  const identifiers = new Map<unknown, string>();
  const strings: string[] = [];
  const visit = (value: unknown, field?: string): void => {
    if (typeof value !== 'object' || value === null) return;
    const node = value as SyntaxNode & { readonly regex?: { readonly pattern: string } };
    // A shorthand property is two identifiers at one position.
    if (node.type?.endsWith('Identifier') === true) identifiers.set(node.start, node.name ?? '');
    else if (node.type === 'TemplateElement') strings.push((node.value as { raw: string }).raw);
    else if (node.regex !== undefined) strings.push(node.regex.pattern);
    else if (node.type === 'Literal' && typeof node.value === 'string') {
      // `does` is a fault's row in the reference. A guarantee ends with the citation of its source.
      if (field === 'guarantee') strings.push(node.value.replace(/\([^()]*\)\.$/, ''));
      else if (field !== 'does') strings.push(node.value);
    }
    for (const child of Object.values(node)) visit(child, node.key?.name);
  };
  visit(parseSync(path, text).program);
  return { identifiers: [...identifiers.values()], strings };
}

/** Returns each name of a service or a runtime in a file's path and code. */
function namesIn(source: Pick<Source, 'path' | 'text'>): string[] {
  const { identifiers, strings } = tokensOf(source);
  const wordsOf = (token: string): string[] => token.match(/SQLite|[A-Z]?[a-z]+|[A-Z]+(?![a-z])/g) ?? [];
  return [
    ...[source.path, ...identifiers, ...strings]
      .flatMap(wordsOf)
      .filter((word) => words.test(word.toLowerCase())),
    ...identifiers.filter((identifier) => goIdentifiers.test(identifier)),
    ...strings.flatMap((string) => string.match(runtimeNames) ?? []),
  ];
}

it(
  'the generic simulator names no service and no runtime, except in a stored format',
  { tags: 'slow' },
  () => {
    const found = sources()
      .filter(({ path }) => genericDirectories.some((directory) => path.startsWith(directory)))
      .map((source) => [source.path, namesIn(source)] as const)
      .filter(([, names]) => names.length > 0);
    expect(Object.fromEntries(found), 'move it to its owner: see `ServiceProfile` and `Service`').toEqual(
      storedNames,
    );
  },
);

it.each([
  ["if (id === 'etcd/progress') stop();", 'etcd'],
  ['const runsEtcd = true;', 'Etcd'],
  ['const { etcd } = options;', 'etcd'],
  ['const REDIS_PORT = 6379;', 'REDIS'],
  ['type Kind = `postgres:${string}`;', 'postgres'],
  ['interface Work { hasGoroutines: boolean }', 'Goroutines'],
  ['const isKnown = /^etcd-/.test(bug);', 'etcd'],
  ["const databases = ['SQLite'];", 'SQLite'],
  ["const kinds = ['node', 'processes'];", 'node'],
  ["msg('a/b', '{machine} runs no Go program');", 'Go'],
  ['function parseGoAddress() {}', 'parseGoAddress'],
  ["const held = { guarantee: 'etcd keeps its writes (Raft, 5.4).' };", 'etcd'],
])('finds the name in %s', (text, name) => {
  expect(namesIn({ path: 'sim/run/a.ts', text })).toEqual([name]);
});

it('finds the name in a path', () => {
  expect(namesIn({ path: 'sim/protocols/postgres.ts', text: '' })).toEqual(['postgres']);
});

it.each([
  '// For example, etcd.\n/** A blocked goroutine. */',
  "const label = 'run `detcd show`';",
  'function goBackTo(node: Node) {}',
  "const held = { guarantee: 'Reads are fresh (etcd: KV API).' };",
])('accepts %s', (text) => {
  expect(namesIn({ path: 'sim/run/a.ts', text })).toEqual([]);
});
