/** The generated pictures: which pages have one, and that `npm run pictures` can take each again. */
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join, posix } from 'node:path';
import { expect, it } from 'vitest';
import { docPictures } from '../e2e/browser/doc_pictures.ts';
import { lessons } from '../viz/lessons/course.ts';
import { root } from './sources.ts';

const filesIn = (folder: string): string[] =>
  readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.includes('.'))
    .map((name) => `${folder}/${name.replaceAll('\\', '/')}`);

const picturesOf = (page: string): { readonly alt: string; readonly path: string }[] =>
  [...readFileSync(join(root, page), 'utf8').matchAll(/!\[(.*)\]\((.*)\)/g)].map(
    ([, alt = '', target = '']) => ({
      alt,
      path: posix.join(posix.dirname(page), target),
    }),
  );

/** This page consists of tables of measurements. */
const withoutPicture = 'docs/concepts/performance.md';

const pages = [...filesIn('docs/tutorials'), ...filesIn('docs/concepts')];
const inTable = new Set(Object.keys(docPictures).map((name) => `docs/pictures/${name}.png`));

it.each(pages.filter((page) => page !== withoutPicture))('%s has a picture with a description', (page) => {
  expect(picturesOf(page)).not.toEqual([]);
  expect(picturesOf(page).filter(({ alt }) => alt.split(' ').length < 6)).toEqual([]);
});

it('the table has exactly the pictures that these pages show, and that docs/pictures has', () => {
  const shown = [...pages, 'README.md', 'docs/how-to/swarm.md', 'docs/how-to/operate-etcd.md']
    .flatMap(picturesOf)
    .filter(({ path }) => path !== 'docs/stage.gif');
  expect(new Set(shown.map(({ path }) => path))).toEqual(inTable);
  expect(new Set(filesIn('docs/pictures'))).toEqual(inTable);
});

it('each lesson has a thumbnail in both themes, and no thumbnail lacks its lesson', { tags: 'long' }, () => {
  const wanted = lessons.flatMap(({ id }) =>
    ['light', 'dark'].map((theme) => `viz/page/thumbnails/${id}-${theme}.png`),
  );
  expect(new Set(filesIn('viz/page/thumbnails')), 'run `npm run pictures -- ID`').toEqual(new Set(wanted));
});

it.each([
  ['docs/pictures', 120_000],
  ['viz/page/thumbnails', 25_000],
])('each file in %s has fewer than %i bytes', (folder, bytesMax) => {
  expect(filesIn(folder).filter((path) => statSync(join(root, path)).size >= bytesMax)).toEqual([]);
});
