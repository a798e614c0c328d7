/** Every text that can be translated, read from the sources. A text is known by its English, with {0}, {1} for what is put into it. */
import { parseSync } from 'vite';
import { type Source, sources } from './sources.ts';

interface Node {
  readonly type: string;
  readonly [field: string]: unknown;
}

interface Literal {
  readonly text: string;
  /** What it stands in, from the inside outwards. */
  readonly within: readonly Node[];
}

const nameOf = (node: unknown): string => {
  const { name, value, property } = (node ?? {}) as { name?: string; value?: string; property?: unknown };
  return name ?? value ?? (property === undefined ? '' : nameOf(property));
};

function textOf(node: Node): string | null {
  if (node.type === 'Literal') return typeof node['value'] === 'string' ? node['value'] : null;
  if (node.type !== 'TemplateLiteral') return null;
  const pieces = (node['quasis'] as { value: { cooked: string } }[]).map(({ value }) => value.cooked);
  return pieces.reduce((text, piece, at) => `${text}{${at - 1}}${piece}`);
}

function literalsOf({ path, text: code }: Source): Literal[] {
  const found: Literal[] = [];
  const visit = (value: unknown, within: readonly Node[]): void => {
    if (typeof value !== 'object' || value === null) return;
    const node = value as Node;
    if (node.type === 'TSLiteralType') return;
    const text = textOf(node);
    // Checkers of objects leave `{}` for the operation.
    if (text !== null) found.push({ text: text.replace('{}', '{it}'), within });
    const inner = Array.isArray(value) ? within : [node, ...within];
    for (const child of Object.values(node)) visit(child, inner);
  };
  visit(parseSync(path, code).program, []);
  return found;
}

const isMarked = ({ within: [parent] }: Literal): boolean =>
  nameOf(parent?.['tag']) === 't' || nameOf(parent?.['callee']) === 'later';

/** A lesson is data: what these fields have is a text, without a mark. */
const lessonFields = /^(?:title|summary|name|waits|text|ask|choices|answer|says|end)$/;
const isOfLesson = ({ within }: Literal): boolean =>
  lessonFields.test(nameOf(within.find(({ type }) => type !== 'ArrayExpression')?.['key']));

/** What is thrown, what a field `expects` and what a fault `does` is for those who write scenarios: no run says it. */
const isForAuthors = ({ within }: Literal): boolean =>
  within.some(
    (node) =>
      node.type === 'ThrowStatement' ||
      /^(?:expects|does|goal)$/.test(nameOf(node['key'])) ||
      /^(?:assert\w*|unreachable|\w*Error)$/.test(nameOf(node['callee'])),
  );

/** A word with a blank beside it, which no name has. */
const isProse = ({ text }: Literal): boolean =>
  /(?:^|[ (])[A-Za-z]{2,}[,:;]? | (?!ms\b)[a-z]{2,}\b/.test(text) && !/^(?:<|\{ )/.test(text);

/** Where the sentences of violations and the words of faults are made. */
const judging =
  /^scenarios\/workloads\/|^sim\/(?:checkers\/(?!history\/)|(?:etcd\/(?:answers|audit|observation|invariants|cluster|conduct|liveness|quorums|finale|history_verdict|run)|system\/(?:run|world)|programs\/run|faults\/(?:clock|process|disk|network|client))\.ts)/;

/** A worker has no catalogue, so what it throws at a link or a file that it can't use is matched like a violation. */
const refusing =
  /^viz\/(?:worker|model|live)\/|^sim\/(?:trace\/(?:codec|json_lines|run_info)|faults\/check|etcd\/knobs)\.ts/;
const isThrown = ({ within }: Literal): boolean =>
  within.some((node) => node.type === 'ThrowStatement' || nameOf(node['callee']).endsWith('Error'));

const unique = (literals: readonly Literal[]): string[] => [...new Set(literals.map(({ text }) => text))];

export function textsOfSources(): Record<'page' | 'lessons' | 'simulator' | 'unmarked', string[]> {
  const all = sources();
  const of = (isMeant: (path: string) => boolean): Literal[] =>
    all.filter(({ path }) => isMeant(path)).flatMap(literalsOf);
  const isLesson = (path: string): boolean => /^viz\/lessons\/(?!player|lesson\.)/.test(path);
  const page = of((path) => /^viz\/(?!worker)\w+\//.test(path) && !isLesson(path));
  const lessons = of(isLesson);
  const isText = (literal: Literal): boolean => isMarked(literal) || isOfLesson(literal);
  return {
    page: unique(page.filter(isMarked)),
    lessons: unique(lessons.filter(isText)),
    simulator: unique([
      ...of((path) => judging.test(path)).filter((each) => isProse(each) && !isForAuthors(each)),
      ...of((path) => refusing.test(path)).filter(
        (each) => isProse(each) && isThrown(each) && !isMarked(each),
      ),
    ]),
    unmarked: unique(
      [...page.filter((each) => !isMarked(each)), ...lessons.filter((each) => !isText(each))].filter(
        (each) =>
          /^[A-Z][a-z]+ [a-z]|^(?!\/\/).*\b(?:the|is|are|has|of) /.test(each.text) && !isForAuthors(each),
      ),
    ),
  };
}

/** Compares the English texts in the sources with one section of a translation. */
export function translationGaps(
  used: readonly string[],
  translations: Readonly<Record<string, string>>,
): { readonly kind: 'missing' | 'unused'; readonly english: string }[] {
  const missing = [...new Set(used)].filter((english) => (translations[english] ?? '') === '');
  const unused = Object.keys(translations).filter((english) => !used.includes(english));
  return [
    ...missing.map((english) => ({ kind: 'missing' as const, english })),
    ...unused.map((english) => ({ kind: 'unused' as const, english })),
  ];
}
