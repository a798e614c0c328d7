// Renders one export as Markdown: its declaration, its docstring and its members.
import { format } from 'prettier';
import {
  ReflectionKind,
  type DeclarationReflection as Declaration,
  type SyntaxNode,
  type Type,
} from 'typedoc';

/**
 * Returns the section of an export. It links to those of the `types` that it names, with the target `@NAME`.
 * The layout 'headings' gives each member a heading, including the inherited ones. 'list' lists its own
 * members.
 */
export async function renderExport(
  exported: Declaration,
  types: ReadonlySet<string>,
  layout: 'headings' | 'list',
) {
  const describe = (declaration: Declaration, code: string): string => {
    const links = [...new Set(code.match(/(?<!")\b[A-Z]\w+/g))]
      .filter((name) => types.has(name) && name !== exported.name)
      .map((name) => `[${name}](@${name})`);
    const { summary, examples } = docstringOf(declaration);
    const see = links.length > 0 ? `${summary.includes('\n') ? '\n\n' : ' '}Types: ${links.join(', ')}.` : '';
    return paragraphs((summary + see).trim(), ...examples);
  };
  const item = (member: Declaration): string => {
    const code = signaturesOf(member).join('; ');
    const description = describe(member, code);
    const lines = [
      `- ${codeSpan(code)}${description && `\\\n${description}`}`,
      ...fieldsOf(member.type).map(item),
    ];
    return lines.join('\n').replaceAll(/\n(?=.)/g, '\n  ');
  };
  const subsection = (member: Declaration) => {
    const code = signaturesOf(member);
    const fields = fieldsOf(member.type).map(item).join('\n');
    return paragraphs(
      `### ${headingOf(member)}`,
      ...code.map(codeSpan),
      describe(member, code.join(' ')),
      fields,
    );
  };
  const members = exported.children ?? fieldsOf(exported.type);
  const own = members.filter((each) => each.inheritedFrom === undefined);
  const code = declarationOf(exported);
  const heading = `## ${headingOf(exported)}`;
  const block = /^\w+ \w+ \{\}$/.test(code) ? '' : await codeBlock(code);
  if (layout === 'list')
    return paragraphs(heading, block, describe(exported, code), own.map(item).join('\n'));
  const subsections = [...new Set([...own, ...members])].map(subsection);
  return paragraphs(heading, describe(exported, ''), exported.children ? '' : block, ...subsections);
}

const paragraphs = (...texts: string[]) => texts.filter((text) => text !== '').join('\n\n');
const codeSpan = (code: string) =>
  (code.includes('`') ? `\`\` ${code} \`\`` : `\`${code}\``).replaceAll('"', "'");

async function codeBlock(code: string) {
  const formatted = await format(code, { parser: 'typescript', printWidth: 90, singleQuote: true });
  return `\`\`\`ts\n${formatted.replace(/ \{\}\n$/, '\n')}\`\`\``;
}

const headingOf = (declaration: Declaration) =>
  declaration.name +
  (declaration.signatures && !declaration.kindOf(ReflectionKind.ClassOrInterface) ? '()' : '');

/** Returns the fields of an anonymous type that have a docstring. */
function fieldsOf(type: Type | undefined): Declaration[] {
  return (
    type?.types?.flatMap(fieldsOf) ?? type?.declaration?.children?.filter((each) => each.hasComment()) ?? []
  );
}

function docstringOf(declaration: Declaration) {
  const { signatures = [], getSignature, type } = declaration;
  const comments = [
    declaration,
    getSignature,
    ...signatures,
    ...(type?.declaration?.signatures ?? []),
  ].flatMap((each) => each?.comment ?? []);
  const distinct = (all: { text: string }[][]) => [
    ...new Set(all.map((parts) => parts.map(({ text }) => text).join(''))),
  ];
  return {
    // Unwrap the paragraphs, but not lists and indented blocks.
    summary: paragraphs(...distinct(comments.map(({ summary }) => summary))).replaceAll(
      /(?<=.)\n(?!\s|- |\d\. )/g,
      ' ',
    ),
    examples: distinct(comments.flatMap(({ blockTags }) => blockTags.map(({ content }) => content))),
  };
}

/**
 * Returns code as it is written, without the parts that a caller can ignore. TypeDoc's own text for a type
 * expands aliases, and drops rest parameters.
 */
function written(node: SyntaxNode) {
  return node
    .getText()
    .replaceAll(
      /\/\*[^]*?\*\/|import\(.*?\)\.|^export (?:declare )?|readonly (?=\w+\??:)|this: \w+(?:, )?/g,
      '',
    )
    .replaceAll(/\s+/g, ' ')
    .replaceAll(/;(?= }|$)/g, '');
}

/** Returns the TypeScript that declares an export, without its named members. */
function declarationOf(exported: Declaration) {
  const { name, type, nodes, extendedTypes = [] } = exported;
  const code = nodes.map(written).join(';');
  if (exported.kindOf(ReflectionKind.Function)) return code;
  if (exported.kindOf(ReflectionKind.Variable)) return `const ${code}`;
  const head = name + typeParametersOf(exported);
  // `typeof` names a table that the reader cannot see.
  if (type !== undefined) return code.includes('typeof') ? `type ${head} = ${String(type)}` : code;
  const bases = extendedTypes.length > 0 ? ` extends ${extendedTypes.join(', ')}` : '';
  if (exported.kindOf(ReflectionKind.Class)) return `class ${head}${bases} {}`;
  const unnamed = nodes.flatMap(({ members = [] }) => members).filter((each) => each.name === undefined);
  return `interface ${head}${bases} {${unnamed.map(written).join(';')}}`;
}

/** Returns the TypeScript of a member, or of each of its overloads. */
function signaturesOf({ name, nodes, flags, signatures, type }: Declaration): string[] {
  if (signatures !== undefined)
    return nodes.length > 0
      ? nodes.map(written)
      : signatures.map(({ parameters = [] }) => `${name}(${parameters.flatMap(signaturesOf).join(', ')})`);
  // Outside of a class or an interface, the node may be a field of the schema from which the type is computed.
  const node = nodes.find(({ parent }) => parent.name !== undefined)?.type;
  return [`${name}${flags.isOptional ? '?' : ''}: ${node === undefined ? String(type) : written(node)}`];
}

function typeParametersOf({ typeParameters = [] }: Declaration) {
  const all = typeParameters.map(
    ({ name, type, default: usual }) =>
      name + (type ? ` extends ${String(type)}` : '') + (usual ? ` = ${String(usual)}` : ''),
  );
  return all.length > 0 ? `<${all.join(', ')}>` : '';
}
