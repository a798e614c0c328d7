/**
 * Searches the docs. Each passage is scored with BM25, and a page takes the place of its best passage, so
 * that one long page cannot fill the list. The page's weight then puts guides before the reference.
 */
import MiniSearch, { type SearchOptions } from 'minisearch';

/** An item of docs/search.json, which cli/docs/site.ts writes. */
export interface SearchablePage {
  /** Relative to the viewer's index.html. */
  readonly url: string;
  /** Its section in the table of contents, such as "Tutorials". */
  readonly section: string;
  readonly title: string;
  readonly summary: string;
  /** The factor on its score. */
  readonly weight: number;
  /** The first passage is the one below the title. */
  readonly passages: readonly { readonly heading: string; readonly anchor: string; readonly text: string }[];
}

export interface SearchHit {
  readonly url: string;
  readonly section: string;
  readonly title: string;
  /** The heading of the passage, or '' for the top of the page. */
  readonly heading: string;
  /** Text around the first match, in pieces. Every second piece is a matching word. */
  readonly excerpt: readonly string[];
}

interface IndexedPassage {
  readonly id: number;
  readonly page: SearchablePage;
  readonly url: string;
  /** The page's title and summary belong to its first passage. They are '' in the others. */
  readonly title: string;
  readonly summary: string;
  readonly heading: string;
  readonly text: string;
}

const hitsMax = 12;
const excerptLength = 150;
/** The factor on the score of a passage that has the words of the query next to each other. */
const phraseWeight = 2;
/** The factor on the score of a page whose title is the query. */
const titleWeight = 4;
const stopWords = new Set('a an and can do does for how i in is it my of on the to what why with'.split(' '));
const wordPattern = /([\p{L}\p{N}]+)/u;

const wordsOf = (text: string): string[] => text.split(wordPattern).filter((_, at) => at % 2 === 1);

/** Returns a word without its English ending, so that "shrinking" finds "shrinks". Null for a stop word. */
function stemOf(word: string): string | null {
  const lower = word.toLowerCase();
  return stopWords.has(lower) ? null : lower.replace(/(?<=\w{3})(?:ing|ed|es|e|(?<!s)s)$/, '');
}

const phraseOf = (text: string): string =>
  wordsOf(text)
    .flatMap((word) => stemOf(word) ?? [])
    .join(' ');

export class DocsSearch {
  private readonly passages: IndexedPassage[] = [];
  private readonly index = new MiniSearch<IndexedPassage>({
    fields: ['title', 'summary', 'heading', 'text'],
    tokenize: wordsOf,
    processTerm: stemOf,
    searchOptions: {
      boost: { title: 8, summary: 4, heading: 3 },
      combineWith: 'AND',
      // The reader may still be typing the last word.
      prefix: (_, at, terms) => at === terms.length - 1,
      weights: { prefix: 0.15, fuzzy: 0.5 },
    },
  });

  constructor(pages: readonly SearchablePage[]) {
    for (const page of pages)
      for (const [at, { heading, anchor, text }] of page.passages.entries())
        this.passages.push({
          id: this.passages.length,
          page,
          text,
          ...(at === 0
            ? { url: page.url, title: page.title, summary: page.summary, heading: '' }
            : { url: `${page.url}#${anchor}`, title: '', summary: '', heading }),
        });
    this.index.addAll(this.passages);
  }

  /** Returns the best pages in order. If no passage has all words, it allows one typo, and then any word. */
  find(query: string): SearchHit[] {
    for (const options of [{}, { fuzzy: 1 }, { combineWith: 'OR' }] as const) {
      const hits = this.rank(query, options);
      if (hits.length > 0) return hits;
    }
    return [];
  }

  private rank(query: string, options: SearchOptions): SearchHit[] {
    const phrase = phraseOf(query);
    const scored = this.index.search(query, options).map(({ id, score, terms }) => {
      const passage = this.passages[id as number] as IndexedPassage;
      const { page, title, summary, heading, text } = passage;
      const hasPhrase =
        phrase.includes(' ') && phraseOf(`${title} ${summary} ${heading} ${text}`).includes(phrase);
      const factor = phraseOf(title) === phrase ? titleWeight : hasPhrase ? phraseWeight : 1;
      return { passage, terms, score: score * page.weight * factor };
    });
    return scored
      .toSorted((a, b) => b.score - a.score)
      .filter(({ passage }, at, all) => all.findIndex((other) => other.passage.page === passage.page) === at)
      .slice(0, hitsMax)
      .map(({ passage: { page, url, heading, text }, terms }) => ({
        url,
        section: page.section,
        title: page.title,
        heading,
        excerpt: excerptOf(heading === '' ? `${page.summary}. ${text}` : text, terms),
      }));
  }
}

function excerptOf(text: string, stems: readonly string[]): string[] {
  const isMatch = (word: string): boolean => stems.includes(stemOf(word) ?? '');
  const first = [...text.matchAll(new RegExp(wordPattern, 'gu'))].find(([word]) => isMatch(word))?.index ?? 0;
  // Half of a sentence can say the opposite of the whole, so start with the sentence unless it is very long.
  const sentence = text.slice(0, first).search(/(?<=^|\. )(?:(?!\. ).)*$/);
  const start =
    first - sentence < excerptLength ? sentence : text.lastIndexOf(' ', first - excerptLength / 4) + 1;
  const end = text.indexOf(' ', Math.max(start + excerptLength, first + excerptLength / 4));
  const shown =
    (start > sentence ? '… ' : '') + (end < 0 ? text.slice(start) : `${text.slice(start, end)} …`);
  const pieces = [''];
  for (const part of shown.split(wordPattern))
    if (isMatch(part)) pieces.push(part, '');
    else pieces[pieces.length - 1] += part;
  return pieces;
}
