import { existsSync, readFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { version } from '../../core/version.ts';
import { commentsOf, root, sources } from './sources.ts';

/**
 * Matches a repository path in a document. NAME and leader_naps are placeholders for the reader's own files.
 */
const named = /(?<![\w/.-])((?:core|sim|scenarios|cli|fleet|viz|test|tools|docs)\/[\w/.-]*\w)/g;

const product = sources().filter(({ path }) => !/^(?:test|tools)\//.test(path));

describe('repository hygiene', () => {
  it("core/version.ts and the other packages' manifests match package.json", () => {
    const read = (path: string): unknown => JSON.parse(readFileSync(join(root, path), 'utf8'));
    expect(read('package.json')).toMatchObject({ version });
    expect(read('fleet/package.json')).toMatchObject({ version, peerDependencies: { detcd: version } });
    for (const engine of ['postgres', 'valkey'])
      expect(read(`tools/engines/${engine}/package.json`)).toMatchObject({ version });
  });

  it('there are no unfinished markers, focused tests or suppressed type errors', () => {
    const pattern = /\bTODO\b|\bFIXME\b|\bXXX\b|\.only\(|@ts-ignore|@ts-nocheck|\bas any\b/;
    // The template of `detcd init` marks the user's part with this word.
    const withoutMarks = ({ path, text }: { path: string; text: string }): string =>
      /^(?:test\/)?cli\/(?:commands\/)?init\b/.test(path) ? text.replaceAll('TODO', '') : text;
    const found = sources(/\.(ts|mjs)$/)
      .filter((source) => source.path !== 'test/tidy/hygiene.test.ts')
      .flatMap((source) =>
        withoutMarks(source)
          .split('\n')
          .map((line, index) => [line, index] as const)
          .filter(([line]) => pattern.test(line))
          .map(([line, index]) => `${source.path}:${index + 1}: ${line.trim()}`),
      );
    expect(found.join('\n')).toBe('');
  });

  // Code may contain these words, because the errors of other programs do.
  it('no comment says "not implemented"', () => {
    const marked = (text: string) => commentsOf(text).filter((each) => each.includes('not implemented'));
    expect(marked(`f(/not implemented/, '// not implemented'); // not implemented`)).toHaveLength(1);
    const found = sources(/\.(ts|mjs)$/)
      .filter(({ path }) => path !== 'test/tidy/hygiene.test.ts')
      .flatMap(({ path, text }) => marked(text).map((comment) => `${path}: ${comment}`));
    expect(found.join('\n')).toBe('');
  });

  it('no doc comment of the product starts with "What" instead of naming the thing', () => {
    const found = product.flatMap(({ path, text }) =>
      [...text.matchAll(/\/\*\*[\s*]*(What\b.*)/g)].map(([, start]) => `${path}: ${start}`),
    );
    expect(found.join('\n')).toBe('');
  });

  // Prettier does not wrap comments.
  it('no comment line of the product exceeds 110 columns', () => {
    const found = product.flatMap(({ path, text }) =>
      text
        .split('\n')
        .flatMap((line, index) =>
          line.length > 110 && /^\s*(?:\/[/*]|\* )/.test(line) ? `${path}:${index + 1}` : [],
        ),
    );
    expect(found.join('\n')).toBe('');
  });

  it('the paths that the docs mention exist', () => {
    const documents = [
      'README.md',
      'CONTRIBUTING.md',
      ...readdirSync(join(root, 'docs'), { encoding: 'utf8', recursive: true }).map((name) => `docs/${name}`),
    ];
    const lost = documents
      .filter((path) => path.endsWith('.md'))
      .flatMap((path) =>
        [...readFileSync(join(root, path), 'utf8').matchAll(named)]
          .map(([, place = '']) => place)
          .filter(
            (place) =>
              !/NAME|leader_naps/.test(place) &&
              !['', '.ts', '.test.ts'].some((end) => existsSync(join(root, place + end))),
          )
          .map((place) => `${path}: ${place}`),
      );
    expect(lost.join('\n')).toBe('');
  });

  it('no compiler output is among the sources', () => {
    expect(
      sources(/\.(js|map)$|(?<!globals|seedrandom|picomatch|hpack|v8_coverage)\.d\.ts$/).map(
        (source) => source.path,
      ),
    ).toEqual([]);
  });

  it('the sources and the lock file contain no machine path or registry host', () => {
    const lock = readFileSync(join(root, 'package-lock.json'), 'utf8');
    expect(lock.match(/(?<="resolved": ").*(?=")/g), 'only the links within the workspace').toEqual([
      'fleet',
      '',
    ]);
    const found = sources(/\.(ts|mjs)$/).filter(
      (source) =>
        source.path !== 'test/tidy/hygiene.test.ts' &&
        /\/(?:home|root|work)\/\w|registry\.npmjs/.test(source.text),
    );
    expect(found.map((source) => source.path).join('\n')).toBe('');
  });
});
