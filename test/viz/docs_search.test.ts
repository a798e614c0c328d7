/** The search of the docs, on the real documents. */
import { beforeAll, expect, it } from 'vitest';
import { passagesOf } from '../../cli/docs/markdown.ts';
import { DocsSite } from '../../cli/docs/site.ts';
import { describeNoHits, DocsSearch, type SearchablePage } from '../../viz/docs/search.ts';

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
  ['stale read', 'how-to/read-a-report'],
  ['race condition', 'tutorials/test-your-service'],
  ['shrinking', 'how-to/debug-a-failure'],
  ['regression test', 'how-to/keep-a-failure'],
  ['how do I install', 'how-to/install'],
  ['getting started', 'how-to/install'],
  ['shrink zzzzqqqq', 'how-to/debug-a-failure'],
  ['jest', 'how-to/install'],
  ['goroutine', 'how-to/test-a-go-service'],
  ['rolling upg', 'how-to/test-a-rolling-upgrade'],
  ['coverage', 'how-to/code-coverage'],
  ['covrage', 'how-to/code-coverage'],
  ['jepsen', 'how-to/check-a-history'],
  ['workload', 'how-to/write-a-workload'],
  ['linearizability', 'concepts/checking'],
  ['exit codes', 'reference/verdicts'],
  ['sqlite', 'reference/sqlite'],
  ['glossary', 'reference/glossary'],
])('ranks the right page first or second for "%s"', (query, page) => {
  expect(pagesFor(query).slice(0, 2)).toContain(`docs/${page}`);
});

it.each([
  ['Does it work on Windows?', 'how-to/install'],
  ['How do I mock Stripe?', 'how-to/test-a-third-party-api'],
  ['my app uses bcrypt and fails to load', 'reference/node'],
  ['How do I run database migrations before the test?', 'reference/postgres'],
  ['What happens to etcd if I lose an availability zone?', 'how-to/operate-etcd'],
  ["How do I grade my students' submissions?", 'how-to/lab'],
  ['Can I test old and new versions together?', 'how-to/test-a-rolling-upgrade'],
  ['getting started with my express app', 'tutorials/test-your-service'],
  ['do I need to modify my Go code', 'how-to/install'],
  ['simulate redis going down', 'how-to/fault-recipes'],
  ['run against my etcd fork', 'how-to/test-upstream-etcd'],
  ['add a learner node', 'how-to/operate-etcd'],
])('answers "%s" among the first three hits', (query, page) => {
  expect(pagesFor(query).slice(0, 3)).toContain(`docs/${page}`);
});

it.each([
  ['envFile', 'node.html#envfile'],
  ['nemesis.partition', 'nemesis.html#partition'],
  ['postgres()', 'detcd.html#postgres'],
  ['lagMs', 'detcd.html#postgresoptions'],
  ['DETCD_SEED=5', 'environment.html#detcd_seed'],
  ['detcd shrink', 'commands.html#detcd-shrink'],
  ['--webhook', 'commands.html#detcd-fleet-work'],
])('finds the entry of %s first', (query, url) => {
  expect(search.find(query)[0]?.url).toBe(`docs/api/${url}`);
});

it.each(['workload', 'shrink', 'replay', 'seeds'])(
  'ranks a guide above the generated reference for the word "%s"',
  (query) => {
    expect(pagesFor(query)[0]).not.toContain('/api/');
  },
);

it.each(['changelog', 'architecture', 'contributing'])('leaves out the page "%s"', (name) => {
  expect(pagesFor(name).join().toLowerCase()).not.toContain(name);
});

it.each([
  ['what is a quorum', 'Quorum'],
  ['what is a WAL', 'WAL'],
  ['what is a knob', 'Knob'],
  ['how do I upgrade detcd', 'Upgrade detcd'],
])('answers "%s" with its own passage', (query, heading) => {
  expect(
    search
      .find(query)
      .slice(0, 2)
      .map((hit) => hit.heading),
  ).toContain(heading);
});

it('says that the docs are in English only to a reader who wrote in another script', () => {
  const queries = ['如何安装', 'установка', 'zzzzé'];
  expect(queries.flatMap((query) => search.find(query))).toHaveLength(0);
  expect(queries.map((query) => describeNoHits(query).includes('in English'))).toEqual([true, true, false]);
});

it('lists a page at most twice, and marks the matching words', () => {
  const pages = pagesFor('fault');
  expect(pages.filter((page) => pages.filter((other) => other === page).length > 2)).toEqual([]);
  const marked = search.find('lost update')[0]?.excerpt.filter((_, at) => at % 2 === 1);
  expect(marked).toEqual(expect.arrayContaining(['lost', 'update']));
});

it('finds a section by its keywords, and does not show them', () => {
  const passages = passagesOf(
    '# Faults\n\n## Partition\n\n<!-- keywords: netsplit -->\n\nIt drops messages.',
  );
  const own = new DocsSearch([{ url: '', section: '', title: '', summary: '', weight: 1, passages }]);
  expect(own.find('netsplit')).toMatchObject([{ heading: 'Partition', excerpt: ['It drops messages.'] }]);
});

it('starts an excerpt with the sentence of the match', () => {
  const passages = [
    { depth: 1, heading: '', anchor: '', code: '', text: 'It has Redis. There is no Kafka.' },
  ];
  const own = new DocsSearch([{ url: '', section: '', title: '', summary: '', weight: 1, passages }]);
  expect(own.find('kafka')[0]?.excerpt).toEqual(['There is no ', 'Kafka', '.']);
});

it.each(['', 'the', 'going', '((', 'zzzzqqqq'])('finds nothing for "%s"', (query) => {
  expect(search.find(query)).toEqual([]);
});
