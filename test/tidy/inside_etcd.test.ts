/** docs/concepts/inside-etcd.md names only what exists, and a reader finds each mechanism by its name. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, it } from 'vitest';
import { DocsSite } from '../../cli/docs/site.ts';
import { DocsSearch, type SearchablePage } from '../../viz/docs/search.ts';
import { root } from './sources.ts';
import { lessons } from '../viz/lessons/course.ts';
import { detcdHere } from '../cli/run_here.ts';

const read = (path: string): string => readFileSync(join(root, path), 'utf8');
const page = read('docs/concepts/inside-etcd.md');

/** The table's rows below its header, without markup. */
const mechanisms = (page.match(/^\|.*/gm) ?? []).slice(2).map((row) => {
  const cells = row.replaceAll(/\]\(.*?\)|[`[]/g, '').split('|');
  const [, name = '', lesson = '', scenario = '', source = ''] = cells.map((cell) => cell.trim());
  return { name, lesson, scenario, source };
});

let search: DocsSearch;
beforeAll(async () => {
  const site = await DocsSite.read();
  search = new DocsSearch(JSON.parse(String(await site.file('docs/search.json'))) as SearchablePage[]);
});

it('links each function and class to the file that defines it', () => {
  const links = [...page.matchAll(/\[`([\w.]+)`\]\(\.\.\/\.\.\/(.*?)\)/g)];
  expect(links.length).toBeGreaterThan(15);
  for (const [, name = '', path = ''] of links)
    for (const part of name.split('.'))
      expect(read(path), name).toMatch(
        new RegExp(`(?:class|interface|function) ${part}\\b|^ {2}(?:private )?${part}\\(`, 'm'),
      );
});

it('has a row for every mechanism', () => {
  expect(mechanisms).toHaveLength(21);
});

describe.each(mechanisms)('$name', { tags: 'slow' }, ({ name, lesson, scenario, source }) => {
  it('has its lesson and its source', () => {
    expect(['-', ...lessons.map(({ id }) => id)]).toContain(lesson);
    expect(page).toContain(`](../../${source})`);
    expect(existsSync(join(root, source))).toBe(true);
  });

  it('is found by `detcd list`, with its scenario', () => {
    expect(detcdHere('list', name.toLowerCase()).out).toMatch(new RegExp(`^ {2}${scenario}(?: |$)`, 'm'));
    if (scenario.includes('/')) expect(existsSync(join(root, scenario))).toBe(true);
  });

  it("is found by the docs' search", () => {
    const pages = search.find(name.toLowerCase()).map(({ url }) => url.replace(/#.*/, ''));
    expect(pages.slice(0, 3)).toContain('docs/concepts/inside-etcd.html');
  });
});
