/**
 * The documentation as a website. `detcd view` renders a file of it for each request, and tools/site writes
 * all of them. The sources are the Markdown files and the examples that ship with the package.
 */
import { existsSync } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import { extname } from 'node:path';
import { packageRoot } from '../../core/host/package_root.ts';
import { type Contents, contentsPath, entriesOf, isGenerated, parseContents } from './contents.ts';
import { DocsPage, type Documents } from './layout.ts';
import { pagePathOf, passagesOf, withoutMarkup } from './markdown.ts';

const searchPath = 'docs/search.json';

/**
 * The factor on a page's score in a search, by its path (default 1). The first match applies, and 0 leaves
 * the page out. A reader who describes a problem wants a guide, and the search finds an
 * identifier's entry whatever its weight.
 */
const searchWeights: readonly (readonly [path: RegExp, weight: number])[] = [
  [/CHANGELOG|ARCHITECTURE|CONTRIBUTING|\/contributing\//, 0],
  [/\/api\/(?:detcd-|nested-types|etcd-commands)/, 0.4],
  [/\/api\//, 0.7],
  [/\/tutorials\/|\/how-to\//, 1.1],
];

const at = (path: string): URL => new URL(path, packageRoot);
const read = (path: string): Promise<string> => readFile(at(path), 'utf8');

/** Returns a page for each example, with its source files. */
async function examplePages(): Promise<[path: string, markdown: string][]> {
  const names = (await readdir(at('examples'))).filter((name) =>
    existsSync(at(`examples/${name}/package.json`)),
  );
  return Promise.all(
    names.map(async (name) => {
      const files = (await readdir(at(`examples/${name}`))).filter((file) =>
        /\.(?:[jt]s|go|sql)$/.test(file),
      );
      const blocks = files.map(
        async (file) =>
          `## ${file}\n\n~~~~${extname(file).slice(1)}\n${await read(`examples/${name}/${file}`)}~~~~\n`,
      );
      const top = `# Example: ${name}\n\n[All examples](../README.md), and how to run them.\n`;
      return [`examples/${name}/README.md`, [top, ...(await Promise.all(blocks))].join('\n')];
    }),
  );
}

export class DocsSite {
  private readonly documents: Documents;
  private readonly pictures: readonly string[];
  private readonly contents: Contents;

  private constructor(documents: Documents, pictures: readonly string[]) {
    this.documents = documents;
    this.pictures = pictures;
    this.contents = parseContents(documents.get(contentsPath) ?? '');
  }

  /** Reads the package's docs. `extra` adds or replaces documents: Markdown by its path. */
  static async read(extra: Documents = new Map()): Promise<DocsSite> {
    const inDocs = (await readdir(at('docs'), { recursive: true })).map(
      (name) => `docs/${name.replaceAll('\\', '/')}`,
    );
    const written = [
      'README.md',
      'CHANGELOG.md',
      'CONTRIBUTING.md',
      'SECURITY.md',
      'examples/README.md',
      ...inDocs,
    ]
      .filter((path) => path.endsWith('.md'))
      .map(async (path) => [path, await read(path)] as const);
    return new DocsSite(
      new Map([...(await Promise.all(written)), ...(await examplePages()), ...extra]),
      inDocs.filter((path) => /\.(?:png|gif)$/.test(path)),
    );
  }

  /** The paths of all files, relative to the viewer's index.html. */
  get paths(): string[] {
    return [...[...this.documents.keys()].map(pagePathOf), ...this.pictures, searchPath];
  }

  /** Returns the content of one of the `paths`, or null for any other path. */
  async file(path: string): Promise<Buffer | null> {
    if (this.pictures.includes(path)) return readFile(at(path));
    if (path === searchPath) return Buffer.from(JSON.stringify(this.searchablePages()));
    const source = [...this.documents.keys()].find((each) => pagePathOf(each) === path);
    return source === undefined
      ? null
      : Buffer.from(new DocsPage(source, this.documents, this.contents).render());
  }

  /** Returns the `SearchablePage` (viz/docs/search.ts) of each page in the table of contents. */
  private searchablePages(): object[] {
    return this.contents.sections
      .flatMap((section) =>
        entriesOf(section).map(({ path, title, summary }) => ({
          url: pagePathOf(path),
          section: section.title,
          title,
          summary: withoutMarkup(summary),
          weight: searchWeights.find(([pattern]) => pattern.test(path))?.[1] ?? 1,
          passages: passagesOf(this.documents.get(path) ?? '', isGenerated(path)),
        })),
      )
      .filter(({ weight }) => weight > 0);
  }
}
