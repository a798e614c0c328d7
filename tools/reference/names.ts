// The names that the reference documents, and the check that a released one goes only with an upgrade step.
// Each name includes its owner:
//
//     lock from 'detcd/etcd'       an export
//     Nemesis.crash                a member, which may be inherited
//     FaultFamily 'dns'            a string that a type accepts
//     detcd swarm                  a command
//     detcd check --model store    a flag of a command, or one of its choices
//     DETCD_SEED                   an environment variable
//
// The names are read from docs/api, which the merge gate compares with the code (`npm run reference -- --check`).
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

interface Reference {
  names: Set<string>;
  /** The named types that occur in the declaration of a name. */
  types: Map<string, string[]>;
}

/** The file with the names of the last release, one on each line. `npm run reference -- --release` writes it. */
export const releasedNamesPath = 'tools/reference/released_names.txt';

/** The owner's name for a released type that shares its name with another, by its page and that name. */
const homonyms = new Map([['detcd-checkers.md Explanation', 'checkers/Explanation']]);

/** Returns the Markdown of a checkout's reference, by file name. */
export function readPages(root: string) {
  const folder = join(root, 'docs/api');
  return new Map(readdirSync(folder).map((name) => [name, readFileSync(join(folder, name), 'utf8')]));
}

/** Returns the names of the last release. */
export function readReleasedNames(root: string) {
  return readFileSync(join(root, releasedNamesPath), 'utf8').trim().split(/\r?\n/);
}

/** Returns the names that the pages document. */
export function parseReference(pages: ReadonlyMap<string, string>): Reference {
  const reference: Reference = { names: new Set(), types: new Map() };
  const bases = new Map<string, string[]>();
  for (const [file, page] of pages) {
    if (file === 'environment.md')
      for (const name of captures(page, /^### (\w+)$/gm)) reference.names.add(name);
    else if (file.endsWith('commands.md')) addCommands(reference, page);
    else {
      addExports(reference, page);
      for (const section of page.split(/^## /m).slice(1)) addDeclaration(reference, bases, file, section);
    }
  }
  const own = [...reference.names];
  const ancestorsOf = (type: string): string[] =>
    (bases.get(type) ?? []).flatMap((base) => [base, ...ancestorsOf(base)]);
  for (const type of bases.keys())
    for (const base of ancestorsOf(type))
      for (const name of own.filter((each) => each.startsWith(`${base}.`))) {
        const [inherited, types] = [type + name.slice(base.length), reference.types.get(name)];
        reference.names.add(inherited);
        if (types !== undefined) reference.types.getOrInsert(inherited, types);
      }
  return reference;
}

/**
 * Returns the `released` names that the reference has lost, and for which the changelog has no upgrade step.
 * A step for an owner covers the owner's names, but only if all of them are gone.
 */
export function findLostNames(released: readonly string[], reference: Reference, changelog: string) {
  const current = [...reference.names];
  const steps = namesWithSteps(changelog);
  const goneOwners = steps.filter((step) => !current.some((name) => name === step || owns(step, name)));
  return released.filter(
    (name) => !has(reference, name) && !steps.includes(name) && !goneOwners.some((step) => owns(step, name)),
  );
}

/** The advice for the names that `findLostNames` returns. */
export const lostNamesAdvice =
  'These released names are gone. Restore them, or add a step under "### Upgrading" in the newest release of CHANGELOG.md: "- `NAME`, `NAME`: what to do instead".';

const owns = (owner: string, name: string): boolean =>
  name.startsWith(`${owner}.`) || name.startsWith(`${owner} `);

const captures = (text: string, pattern: RegExp): string[] =>
  [...text.matchAll(pattern)].flatMap(([, capture]) => capture ?? []);

/** Returns the names that open the upgrade steps of the newest release. An instruction must follow them. */
function namesWithSteps(changelog: string) {
  const [, release = ''] = changelog.split(/^## /m);
  const upgrading = release.split(/^### /m).find((part) => /^Upgrading$/m.exec(part)?.index === 0) ?? '';
  return upgrading
    .split(/^- /m)
    .slice(1)
    .flatMap((step) => {
      const [, names = ''] = /^((?:`[^`]+`(?:, )?)+): \S/.exec(step.replaceAll(/\s*\n +/g, ' ')) ?? [];
      return captures(names, /`([^`]+)`/g);
    });
}

/**
 * Whether a name is documented. A field or a string may have moved from an anonymous type into a named one.
 */
function has({ names, types }: Reference, name: string) {
  // The iteration also visits the spellings that it adds.
  const spellings = new Set([name]);
  for (const spelling of spellings) {
    if (names.has(spelling)) return true;
    for (const { index } of spelling.matchAll(/\.| '/g))
      for (const type of types.get(spelling.slice(0, index)) ?? [])
        spellings.add(type + spelling.slice(index));
  }
  return false;
}

function addCommands({ names }: Reference, page: string) {
  for (const section of page.split(/^#{2,} /m).slice(1)) {
    const command = section.slice(0, section.indexOf('\n')).replace(/^ctl /, 'detcd etcd ctl ');
    names.add(command);
    for (const [, term = '', meaning = ''] of section.matchAll(/^\| `(-[^`]*)` \|(.*)/gm)) {
      const choices = captures(/\(choices: ([^)]*)/.exec(meaning)?.[1] ?? '', /"(.*?)"/g);
      for (const flag of captures(term, /(?:^|, )(-[\w-]+)/g)) {
        names.add(`${command} ${flag}`);
        for (const choice of choices) names.add(`${command} ${flag} ${choice}`);
      }
    }
  }
}

/** Adds the exports of an entry point's page: those with a heading, and those that other pages describe. */
function addExports({ names }: Reference, page: string) {
  const [entryPoint] = captures(page, /^# (detcd\S*)$/gm);
  if (entryPoint === undefined) return;
  const [others = ''] = captures(page, /^Described on other pages: (.*)/gm);
  for (const name of [...captures(page, /^## (\w+)/gm), ...captures(others, /\[(\w+)\]/g)])
    names.add(`${name} from '${entryPoint}'`);
}

/** Adds the members in the section of one export or nested type, in either layout of render_export.ts. */
function addDeclaration(reference: Reference, bases: Map<string, string[]>, file: string, section: string) {
  const [title = ''] = captures(section, /^(\w+)/g);
  const owner = homonyms.get(`${file} ${title}`) ?? title;
  if (bases.has(owner) && /^[A-Z]/.test(owner))
    throw new Error(`Two types are called ${owner}. Rename the new one, because public names are unique.`);
  const declaration =
    new RegExp(`^\`\`\`ts\n((?:\\w+ )+${title}\\b[^]*?)^\`\`\`$`, 'm').exec(section)?.[1] ?? '';
  addCode(reference, owner, declaration);
  // The type arguments of a base do not lend their members to an interface or a class.
  if (!/^(?:type|const|function) /.test(declaration)) reference.types.delete(owner);
  // The members of an interface, or of `A & B`, include those of its bases.
  const head = withoutTypeArguments(declaration);
  const [, baseList = ''] =
    /^(?:interface|(?:abstract )?class) \w+ extends ([\w, ]+)/.exec(head) ??
    /^type \w+ =((?:\s*\w+ &)+\s*\w+);/.exec(head) ??
    [];
  bases.set(owner, captures(baseList, /(\w+)/g));

  // The owners of the list items at each depth.
  let owners = [owner];
  let heading = '';
  for (const line of section.replaceAll(/^ *```[^]*?^ *```$/gm, '').split('\n')) {
    if (line.startsWith('### ')) {
      heading = line.slice(4).replace('()', '');
      owners = [`${owner}.${heading}`];
      reference.names.add(`${owner}.${heading}`);
    }
    // A member is a code span alone on its line. A list in a docstring has prose after the span.
    const [, indent, , code = ''] = /^(?:( *)- )?(`` |`)(.*?)(?:`| ``)\\?$/.exec(line) ?? [];
    const [, member] = /^(?:(?:abstract|static|readonly|get|set) )*(\w+)\??[:(<]/.exec(code) ?? [];
    if (member === undefined) continue;
    if (indent === undefined) {
      if (member === heading) addCode(reference, `${owner}.${heading}`, code);
      continue;
    }
    const depth = indent.length / 2;
    const name = `${owners[depth] ?? owner}.${member}`;
    owners[depth + 1] = name;
    reference.names.add(name);
    addCode(reference, name, code);
  }
}

function withoutTypeArguments(code: string): string {
  const shorter = code.replaceAll(/<[^<>]*>/g, '');
  return shorter === code ? code : withoutTypeArguments(shorter);
}

/**
 * Adds the strings in a declaration, and the fields of its anonymous types. Parameters are left out, because
 * callers do not name them.
 */
function addCode({ names, types }: Reference, owner: string, code: string) {
  const enclosing: { bracket: string; owner: string }[] = [];
  // The owner of the type that is being read: `owner` itself, or one of its fields.
  let current = owner;
  // The strings in `Omit<Type, 'a'>` and `Type['a']` are not values.
  const tokens = code.replaceAll(/(?<=Omit<\s*\w+,)[^>]*|\['\w+'\]/g, '');
  for (const [token, field] of tokens.matchAll(/'[^']*'|(\w+)(?=\??[:(])|\w+|[{}()[\]]/g)) {
    const innermost = enclosing.at(-1);
    if ('{(['.includes(token)) enclosing.push({ bracket: token, owner: current });
    else if ('})]'.includes(token)) current = enclosing.pop()?.owner ?? owner;
    else if (token.startsWith("'")) names.add(`${current} ${token}`);
    else if (field !== undefined && innermost?.bracket === '{') {
      current = `${innermost.owner}.${field}`;
      names.add(current);
    } else if (/^[A-Z]/.test(token)) types.set(current, [...(types.get(current) ?? []), token]);
  }
}
