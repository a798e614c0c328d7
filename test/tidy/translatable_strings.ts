/**
 * Extracts the translatable strings from the sources. A string's key is its English text, with {0} and {1}
 * for the interpolated values.
 */
import { parseSync } from 'vite';
import { type Source, sources } from './sources.ts';

interface Node {
  readonly type: string;
  readonly [field: string]: unknown;
}

interface Literal {
  readonly text: string;
  /** The enclosing syntax nodes, innermost first. */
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
    if (text !== null) found.push({ text, within });
    const inner = Array.isArray(value) ? within : [node, ...within];
    for (const child of Object.values(node)) visit(child, inner);
  };
  visit(parseSync(path, code).program, []);
  return found;
}

const isMarked = ({ within: [parent] }: Literal): boolean =>
  nameOf(parent?.['tag']) === 't' || nameOf(parent?.['callee']) === 'translatable';

/** Lessons are data, so the values of these fields are translatable without a `t` tag. */
const lessonFields = /^(?:title|summary|name|waits|terms|text|prompt|choices|outcome|answer|claim|end)$/;
const isOfLesson = ({ within }: Literal): boolean =>
  lessonFields.test(nameOf(within.find(({ type }) => type !== 'ArrayExpression')?.['key']));

/** Errors and developer-facing descriptions are never shown in the viewer, so they need no translation. */
const isForAuthors = ({ within }: Literal): boolean =>
  within.some(
    (node) =>
      node.type === 'ThrowStatement' ||
      /^(?:expects|does|goal)$/.test(nameOf(node['key'])) ||
      /^(?:assert\w*|unreachable|\w*Error)$/.test(nameOf(node['callee'])),
  );

const unique = (literals: readonly Literal[]): string[] => [...new Set(literals.map(({ text }) => text))];

export function textsOfSources(): Record<'page' | 'lessons' | 'unmarked', string[]> {
  const all = sources();
  const of = (isMeant: (path: string) => boolean): Literal[] =>
    all.filter(({ path }) => isMeant(path)).flatMap(literalsOf);
  const isLesson = (path: string): boolean => /^viz\/lessons\/(?!player|lesson\.)/.test(path);
  const page = of((path) => /^viz\/(?!worker|docs)\w+\//.test(path) && !isLesson(path));
  const lessons = of(isLesson);
  const isText = (literal: Literal): boolean => isMarked(literal) || isOfLesson(literal);
  return {
    page: unique(page.filter(isMarked)),
    lessons: unique(lessons.filter(isText)),
    unmarked: unique(
      [...page.filter((each) => !isMarked(each)), ...lessons.filter((each) => !isText(each))].filter(
        (each) =>
          /^[A-Z][a-z]+ [a-z]|^(?!\/\/).*\b(?:the|is|are|has|of) /.test(each.text) && !isForAuthors(each),
      ),
    ),
  };
}

/** The id and template of every `msg` call in the product, and the id of every property. */
export function idsOfSources(): { messages: { id: string; template: string }[]; properties: string[] } {
  const literals = sources()
    .filter(({ path, text }) => /^(?:sim|scenarios|cli|viz)\//.test(path) && /\bmsg\(|guarantee/.test(text))
    .flatMap(literalsOf);
  const messages = literals.flatMap(({ text: id, within: [call] }) => {
    if (nameOf(call?.['callee']) !== 'msg') return [];
    const [first, template] = ((call?.['arguments'] ?? []) as Node[]).map(textOf);
    return first === id && typeof template === 'string' ? [{ id, template }] : [];
  });
  const properties = literals.filter(
    ({ text, within: [parent] }) => nameOf(parent?.['key']) === 'id' && /^[\w-]+\/[\w-]+$/.test(text),
  );
  return { messages, properties: unique(properties) };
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
