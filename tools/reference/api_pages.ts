// The reference of the API. Each export is documented once: on the page of its topic if it has one, and
// otherwise on the page of the first entry point that exports it.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ReflectionKind, type DeclarationReflection } from 'typedoc';
import { fail, root } from '../setup.ts';
import { readDeclarations } from './declarations.ts';
import { renderExport } from './render_export.ts';

/** The pages with a heading for each option, and the exports that they document, in order. */
const topics = {
  simTest: {
    title: 'Options of simTest()',
    introduction:
      'Import `simTest` from `detcd/vitest` under vitest, and from `detcd` under Jest and node:test. It takes [the options of the test](@SimTestOptions) and [the fields of a scenario](@Scenario). Your checks receive [the state of the run](@RunState).',
    names: 'SimTest SimTestFunction SimTestOptions Scenario RunState',
  },
  node: {
    title: 'Options of node()',
    introduction: '[The Node runtime](../reference/node.md) describes what a program can do.',
    names: 'node NodeOptions ReadyCondition RestartPolicy',
  },
  go: {
    title: 'Options of go()',
    introduction: '[The Go runtime](../reference/go.md) describes what a program can do.',
    names: 'go GoOptions PerMachine GoMachine hasGo',
  },
  nemesis: {
    title: 'The nemesis',
    introduction:
      "The nemesis injects [faults](../reference/faults.md). A scenario's `nemesis` is either [the options of the default one](@NemesisOptions), or a generator that calls [these methods](@Nemesis). Call a method that returns a `Script` with `yield*`. [Postgres](@PostgresNemesisMethods), [HTTP stubs](@HttpStubNemesisMethods) and [etcd](@EtcdNemesisMethods) add methods of their own.",
    names:
      'NemesisOptions FaultFamily defaultNemesis Nemesis PostgresNemesisMethods HttpStubNemesisMethods EtcdNemesisMethods',
  },
};

/** The first paragraph of each module's page. */
const introductions: Record<string, string> = {
  detcd: 'The services, workloads and checks of a test, and the functions that run a scenario.',
  'detcd/etcd': 'The built-in etcd scenarios, their workloads, and the client recipes.',
  'detcd/checkers': 'The functions that check a recorded history, in Node or in a browser.',
  'detcd/extend':
    'The interfaces for [new services, runtimes and faults](../how-to/extend.md). This entry point is unstable, and can change in a minor release.',
  'detcd/lab': 'The stages of [the Raft lab](../how-to/lab.md).',
  'detcd/vitest': 'Runs scenarios as vitest tests.',
  'detcd/vitest-plugin': "The plugin for vitest's configuration.",
  'nested-types':
    "These types occur inside the exported ones, and cannot be imported. To name one, index the type that has it: `Run['obstacles'][number]`.",
};

/** Returns the Markdown of the pages, by their names. */
export async function apiPages() {
  const modules =
    (await readDeclarations(declarationFiles())) ??
    fail('The reference is incomplete: fix the warnings above.');
  const all = modules.flatMap(({ children = [] }) => children).filter((each) => !each.isReference());
  const inTopics = Object.values(topics).flatMap(({ names }) => names.split(' '));
  const types = new Set(all.filter((each) => !isValue(each)).map(({ name }) => name));
  const pages: Record<string, string[]> = {};
  for (const [page, { title, introduction, names }] of Object.entries(topics)) {
    const sections = names.split(' ').map((name) => {
      const found = all.find((each) => each.name === name) ?? fail(`${page}.md: ${name} is not exported.`);
      return renderExport(found, types, 'headings');
    });
    pages[page] = [`# ${title}`, introduction, ...(await Promise.all(sections))];
  }
  for (const { name, children = [] } of modules.toSorted((a, b) => (a.name < b.name ? -1 : 1))) {
    const sorted = children.toSorted(
      (a, b) => Number(isValue(b)) - Number(isValue(a)) || a.name.localeCompare(b.name, 'en'),
    );
    const own = sorted.filter((each) => !each.isReference() && !inTopics.includes(each.name));
    const others = sorted
      .filter((each) => !own.includes(each))
      .map((each) => `[${each.name}](@${each.name})`);
    pages[name.replace('/', '-')] = [
      `# ${name === 'nested-types' ? 'Nested types' : name}`,
      introductions[name] ?? fail(`${name} needs an introduction in tools/reference/api_pages.ts.`),
      ...(others.length > 0 ? [`Described on other pages: ${others.join(', ')}.`] : []),
      ...(await Promise.all(own.map((each) => renderExport(each, types, 'list')))),
    ];
  }
  return linked(Object.entries(pages).map(([name, blocks]) => [name, blocks.join('\n\n')]));
}

const isValue = (declaration: DeclarationReflection) =>
  declaration.kindOf(ReflectionKind.Function | ReflectionKind.Variable);

/** Returns the declaration file of each module, by its name. */
function declarationFiles() {
  const { exports }: { exports: Record<string, { types?: string }> } = JSON.parse(
    readFileSync(join(root, 'package.json'), 'utf8'),
  );
  const entryPoints = Object.entries(exports).flatMap(([path, { types }]) =>
    types === undefined ? [] : [[`detcd${path.slice(1)}`, join(root, types)]],
  );
  return {
    ...Object.fromEntries(entryPoints),
    'nested-types': join(root, 'dist/types/sim/api/nested_types.d.ts'),
  };
}

/**
 * Points each link to `@NAME` at the heading of that export. Repeated headings are numbered, as on GitHub.
 */
function linked(pages: [name: string, markdown: string][]) {
  const targets = new Map();
  for (const [page, markdown] of pages) {
    const counts = new Map();
    for (const [, level, name = ''] of markdown.matchAll(/^(#+) (\w+)(?:\(\))?$/gm)) {
      const slug = name.toLowerCase();
      const count = counts.get(slug) ?? 0;
      counts.set(slug, count + 1);
      if (level !== '##') continue;
      const anchor = `#${slug}${count > 0 ? `-${count}` : ''}`;
      targets.set(`${page} ${name}`, anchor);
      if (!targets.has(name)) targets.set(name, `${page}.md${anchor}`);
    }
  }
  return Object.fromEntries(
    pages.map(([page, markdown]) => [
      page,
      markdown.replaceAll(
        /(?<=\]\()@(\w+)/g,
        (_, name) => targets.get(`${page} ${name}`) ?? targets.get(name) ?? fail(`${name} has no heading.`),
      ),
    ]),
  );
}
