import { existsSync, readFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { version } from '../../core/version.ts';
import { root, sources } from './sources.ts';

/** A file or folder of this repository, as documents name it; NAME and leader_naps stand for a reader's own. */
const named = /(?<![\w/.-])((?:core|sim|scenarios|cli|viz|test|tools|docs)\/[\w/.-]*\w)/g;

describe('the words', () => {
  it('the version is the package.json one', () => {
    const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as { version: string };
    expect(version).toBe(manifest.version);
  });

  it('nothing is left half done and no test is switched off for good', () => {
    const pattern = /\bTODO\b|\bFIXME\b|\bXXX\b|not implemented|\.only\(|@ts-ignore|@ts-nocheck|\bas any\b/;
    const found = sources(/\.(ts|mjs)$/)
      .filter((source) => source.path !== 'test/tidy/words.test.ts')
      .flatMap((source) =>
        source.text
          .split('\n')
          .map((line, index) => [line, index] as const)
          .filter(([line]) => pattern.test(line))
          .map(([line, index]) => `${source.path}:${index + 1}: ${line.trim()}`),
      );
    expect(found.join('\n')).toBe('');
  });

  it('what the documents name is there', () => {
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

  it('nothing that a compiler wrote lies among the sources', () => {
    expect(sources(/\.(js|map)$|(?<!seedrandom)\.d\.ts$/).map((source) => source.path)).toEqual([]);
  });

  it('no path of a machine and no registry host is in the sources or the lock file', () => {
    const lock = readFileSync(join(root, 'package-lock.json'), 'utf8');
    expect(lock).not.toMatch(/"resolved":/);
    const found = sources(/\.(ts|mjs)$/).filter(
      (source) =>
        source.path !== 'test/tidy/words.test.ts' &&
        /\/(?:home|root|work)\/\w|registry\.npmjs/.test(source.text),
    );
    expect(found.map((source) => source.path).join('\n')).toBe('');
  });
});
