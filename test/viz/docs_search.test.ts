/** The search of the docs, on the real documents. */
import { beforeAll, expect, it } from 'vitest';
import { DocsSite } from '../../cli/docs/site.ts';
import { DocsSearch, type SearchablePage } from '../../viz/docs/search.ts';

let search: DocsSearch;
const pagesFor = (query: string): string[] =>
  search.find(query).map(({ url }) => url.replace(/\.html.*/, ''));

beforeAll(async () => {
  const site = await DocsSite.read();
  search = new DocsSearch(JSON.parse(String(await site.file('docs/search.json'))) as SearchablePage[]);
});

it.each([
  ['lost update', 'tutorials/test-a-postgres-service'],
  ['lost updates', 'tutorials/test-a-postgres-service'],
  ['postgres', 'tutorials/test-a-postgres-service'],
  ['stale read', 'tutorials/read-a-timeline'],
  ['race condition', 'tutorials/test-your-service'],
  ['shrinking', 'how-to/shrink'],
  ['regression test', 'how-to/keep-a-failure'],
  ['how do I install', 'how-to/install'],
  ['getting started', 'how-to/install'],
  ['shrink zzzzqqqq', 'how-to/shrink'],
  ['jest', 'how-to/install'],
  ['goroutine', 'how-to/test-a-go-service'],
  ['rolling upg', 'how-to/test-a-rolling-upgrade'],
  ['coverage', 'how-to/code-coverage'],
  ['covrage', 'how-to/code-coverage'],
  ['jepsen', 'how-to/check-a-history'],
  ['workload', 'how-to/write-a-workload'],
  ['linearizability', 'concepts/checking'],
  ['exit codes', 'reference/cli'],
  ['sqlite', 'reference/sqlite'],
  ['glossary', 'reference/glossary'],
])('ranks the right page first or second for "%s"', (query, page) => {
  expect(pagesFor(query).slice(0, 2)).toContain(`docs/${page}`);
});

it('ranks a guide above an API entry that has the query as its heading', async () => {
  const site = await DocsSite.read(
    new Map([
      ['api/detcd.md', '# detcd\n\n## Lost update\n\nA lost update.\n\n## ShrunkRun\n\nThe result.'],
      [
        'docs/README.md',
        '## All\n\n- [detcd](../api/detcd.md): types\n- [Postgres](tutorials/test-a-postgres-service.md): a test',
      ],
    ]),
  );
  const withApi = new DocsSearch(JSON.parse(String(await site.file('docs/search.json'))) as SearchablePage[]);
  expect(withApi.find('lost update').map(({ title }) => title)).toEqual(['Postgres', 'detcd']);
  expect(withApi.find('ShrunkRun')).toMatchObject([{ url: 'api/detcd.html#shrunkrun' }]);
});

it('lists each page once, and marks the matching words', () => {
  const pages = pagesFor('fault');
  expect(pages).toEqual([...new Set(pages)]);
  const marked = search.find('lost update')[0]?.excerpt.filter((_, at) => at % 2 === 1);
  expect(marked).toEqual(expect.arrayContaining(['lost', 'update']));
});

it('starts an excerpt with the sentence of the match', () => {
  expect(search.find('kafka')[0]?.excerpt[0]).toMatch(/^[A-Z].* no /);
});

it.each(['', 'the', '((', 'zzzzqqqq'])('finds nothing for "%s"', (query) => {
  expect(search.find(query)).toEqual([]);
});
