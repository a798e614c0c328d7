/**
 * Searches the docs. A query may be a whole question, so a passage need not have all of its words. Each word
 * counts by how rare it is and by how well the passage matches it. An identifier or a flag leads to its
 * entry in the reference.
 */
import MiniSearch, { type Query } from 'minisearch';
import { stemOf, stemsOf, synonymsOf, vagueStems, wordPattern, wordsOf } from './words.ts';

/** An item of docs/search.json, which cli/docs/site.ts writes. */
export interface SearchablePage {
  /** Relative to the viewer's index.html. */
  readonly url: string;
  /** Its section in the table of contents, such as "Test your service". */
  readonly section: string;
  readonly title: string;
  readonly summary: string;
  /** The factor on its score. */
  readonly weight: number;
  /** The first passage is the one below the title. */
  readonly passages: readonly Passage[];
}

interface Passage {
  /** The level of its heading. An item of a list in the reference has 4. */
  readonly depth: number;
  readonly heading: string;
  readonly anchor: string;
  readonly text: string;
  readonly code: string;
  /** Other words for its heading, which the page does not show. */
  readonly keywords?: string;
  /** In the reference, the identifier, flag or command that it documents. */
  readonly name?: string;
  /** Set for a definition in the glossary. */
  readonly isTerm?: true;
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

interface IndexedPassage extends Passage {
  readonly id: number;
  readonly page: SearchablePage;
  /** The page's title and section, which give each of its passages a context. */
  readonly context: string;
  /** The top of a page has the title as its heading, and starts with the summary. */
  readonly isTop: boolean;
}

interface Match {
  readonly passage: IndexedPassage;
  /** The stems that were found. */
  readonly terms: string[];
  score: number;
}

const hitsMax = 12;
const hitsPerPageMax = 2;
const excerptLength = 150;
/** The number of best matches that are searched for phrases. */
const candidatesMax = 100;
const rarityExponent = 1.5;

/** The weights in a score. */
const weights = {
  synonym: 0.7,
  vague: 0.4,
  /** The top of a page introduces its subject, and leads to the rest. */
  top: 1.15,
  /** Two words of the query are next to each other. */
  phrase: 1.1,
  /** The query has all words of the heading. */
  wholeHeading: 1.5,
  /** The page has a better hit already. */
  repeatedPage: 0.85,
  /** The passage documents an identifier in the query, or the one that is the whole query. */
  mentioned: 2,
  named: 10_000,
  /** A glossary's term, if the query asks for a definition, and otherwise. */
  definition: 1.5,
  term: 0.6,
};

/** Matches code, but no English word: `graceMs`, `DETCD_SEED`, `--jobs`, `node()` or `nemesis.kill`. */
const codePattern = /[a-z][A-Z]|_|^--|\(|\w\.\w|^(?:npx )?detcd /;

/** Returns the name that a piece of code refers to, in lower case. */
const nameIn = (code: string): string => code.replaceAll(/`|^npx |^\w+\.(?=\w)|[(=?:,].*/g, '').toLowerCase();

const inAllFields = (term: string): Query => ({
  queries: [
    // The reference's many short entries make a guide's passage look long, so length counts for little.
    { queries: [term], fields: ['context', 'heading', 'text', 'code'], bm25: { k: 1.2, b: 0.25, d: 0 } },
    // Most passages have no keywords, so any list of them is far longer than the average.
    { queries: [term], fields: ['keywords'], bm25: { k: 1.2, b: 0, d: 0 } },
  ],
});

export class DocsSearch {
  private readonly passages: IndexedPassage[] = [];
  private readonly index = new MiniSearch<IndexedPassage>({
    fields: ['context', 'heading', 'keywords', 'text', 'code'],
    // An identifier is also found by its parts.
    tokenize: (text) =>
      wordsOf(text).flatMap((word) => [...new Set([word, ...word.split(/(?<=[a-z])(?=[A-Z])/)])]),
    processTerm: stemOf,
    searchOptions: {
      processTerm: (stem) => stem,
      boost: { context: 0.7, heading: 2, keywords: 1.5, code: 0.3 },
    },
  });

  constructor(pages: readonly SearchablePage[]) {
    for (const page of pages)
      for (const [at, passage] of page.passages.entries()) {
        const { title, section, summary } = page;
        const context = `${title} ${section}`;
        const top = at === 0 && { heading: title, text: `${summary}. ${passage.text}` };
        this.passages.push({ ...passage, ...top, id: this.passages.length, page, context, isTop: at === 0 });
      }
    this.index.addAll(this.passages);
  }

  /** Returns the best passages in order. */
  find(query: string): SearchHit[] {
    const stems = stemsOf(query);
    const named = codePattern.test(query) ? nameIn(query) : '';
    const mentioned = query
      .split(' ')
      .filter((word) => codePattern.test(word))
      .map(nameIn);
    const matches = this.matchesOf(stems);
    const termWeight = /^what(?: is| are|'s) |\b(?:means?|meaning|defin\w+)\b/i.test(query)
      ? weights.definition
      : weights.term;
    for (const match of matches) {
      const name = match.passage.name?.toLowerCase() ?? ' ';
      // A name such as `--from` has only stop words, and so no score yet.
      if (name === named) match.score += weights.named / match.passage.depth;
      else if (mentioned.includes(name)) match.score *= weights.mentioned;
      if (match.passage.isTerm) match.score *= termWeight;
      match.score *= match.passage.page.weight * (match.passage.isTop ? weights.top : 1);
    }
    const candidates = bestFirst(matches).slice(0, candidatesMax);
    for (const match of candidates) match.score *= wordingWeight(match.passage, stems);
    return withFewPerPage(candidates)
      .slice(0, hitsMax)
      .map(({ passage: { page, anchor, heading, text, isTop }, terms }) => ({
        url: isTop ? page.url : `${page.url}#${anchor}`,
        section: page.section,
        title: page.title,
        heading: isTop ? '' : heading,
        excerpt: excerptOf(text, terms),
      }));
  }

  /** Scores every passage. For each word, it gets the score of the word itself or of its best synonym. */
  private matchesOf(stems: readonly string[]): Match[] {
    const matches = this.passages.map((passage): Match => ({ passage, terms: [], score: 0 }));
    for (const stem of new Set(stems)) {
      const found = [stem, ...synonymsOf(stem)].map((term) => this.index.search(inAllFields(term)));
      // An unknown word may have a typo, or the reader may still be typing it.
      if (found.flat().length === 0)
        found[0] = this.index.search(inAllFields(stem), {
          prefix: stem === stems.at(-1),
          // A typo in a word's ending also keeps the stemmer from removing that ending.
          fuzzy: stem.length > 7 ? 2 : stem.length > 4 && 1,
        });
      const rarities = found.map(({ length }) => Math.log(1 + this.passages.length / (length + 1)));
      const best = new Map<Match, number>();
      for (const [at, rarity] of rarities.entries()) {
        // A question's rarest word is usually its subject. A rare synonym does not make a word rare.
        const weight =
          Math.min(rarity, rarities[0] ?? 0) ** rarityExponent * (at === 0 ? 1 : weights.synonym);
        for (const { id, score, terms } of found[at] ?? []) {
          const match = matches[id as number] as Match;
          match.terms.push(...terms);
          // The score saturates, so that one word in every field does not beat several words.
          best.set(match, Math.max(best.get(match) ?? 0, (weight * score) / (score + 1.5 * rarity)));
        }
      }
      for (const [match, score] of best) match.score += score * (vagueStems.has(stem) ? weights.vague : 1);
    }
    return matches;
  }
}

const bestFirst = (matches: readonly Match[]): Match[] =>
  matches.filter(({ score }) => score > 0).toSorted((a, b) => b.score - a.score);

/** Returns the factor for a passage that has phrases of the query, or a heading or keyword that it covers. */
function wordingWeight({ heading, keywords = '', text, name }: Passage, stems: readonly string[]): number {
  const headings = [heading, ...keywords.split(',')].map(stemsOf);
  const all = ` ${[...headings.flat(), ...stemsOf(text)].join(' ')} `;
  const phrases = stems.slice(1).filter((stem, at) => all.includes(` ${stems[at]} ${stem} `)).length;
  const asked = new Set(stems.flatMap((stem) => [stem, ...synonymsOf(stem)]));
  const shares = headings.map(
    (each) => each.filter((stem) => asked.has(stem)).length / Math.max(each.length, stems.length),
  );
  const covered = name === undefined ? Math.max(...shares) : 0;
  return weights.phrase ** phrases * weights.wholeHeading ** covered;
}

/** Ranks the matches so that one long page cannot fill the list. */
function withFewPerPage(matches: readonly Match[]): Match[] {
  return bestFirst(
    bestFirst(matches).flatMap((match, at, all) => {
      const better = all.slice(0, at).filter(({ passage }) => passage.page === match.passage.page).length;
      return better < hitsPerPageMax ? { ...match, score: match.score * weights.repeatedPage ** better } : [];
    }),
  );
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

/**
 * Describes a search without hits. A reader who wrote in another script learns that the docs are in English.
 */
export function describeNoHits(query: string): string {
  if (/\p{Script=Han}/u.test(query))
    return '文档只有英文版，请用英文搜索，例如 install。The docs are in English.';
  const isLatin = !/[^\P{L}\p{Script=Latin}]/u.test(query);
  return `No page matches “${query}”. ${isLatin ? 'Try other words.' : 'The docs are in English.'}`;
}
