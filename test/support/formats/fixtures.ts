/** Finds the fixtures of the stored formats, and reads them without detcd's readers. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { root } from '../../tidy/sources.ts';

export const formatsFolder = join(root, 'test/support/formats');

/** Returns the fixtures whose file names match, each as `COMMIT/FILE`. Throws if there is none. */
export function fixturesNamed(pattern: RegExp): string[] {
  const found = readdirSync(formatsFolder)
    .filter((name) => /^[\da-f]{8}$/.test(name))
    .flatMap((commit) =>
      readdirSync(join(formatsFolder, commit)).flatMap((name) =>
        pattern.test(name) ? `${commit}/${name}` : [],
      ),
    );
  if (found.length === 0) throw new Error(`no fixture matches ${pattern}`);
  return found.toSorted();
}

/** The file names of each format's fixtures. */
export const fixtureNames = {
  failures: /\.seeds\.json$/,
  exportedTest: /\.exported\.test\.js\.txt$/,
  trace: /\.detcd$/,
  traceLines: /^\w+\.jsonl\.gz$/,
  history: /\.history\.jsonl\.gz$/,
  results: /(?:^|\.)results\.jsonl$/,
  link: /^links\.json$/,
  dataDirectory: /^data\.tar\.gz$/,
  fleet: /^fleet\.sql\.gz$/,
};

export const fixturePath = (fixture: string): string => join(formatsFolder, fixture);

/** Returns a fixture's bytes, decompressed. */
export function fixtureBytes(fixture: string): Buffer {
  const bytes = readFileSync(fixturePath(fixture));
  return bytes[0] === 0x1f && bytes[1] === 0x8b ? gunzipSync(bytes) : bytes;
}

export const fixtureText = (fixture: string): string => fixtureBytes(fixture).toString();

/** Parses JSON lines. */
export function linesOf<Line = Record<string, unknown>>(text: string): Line[] {
  return text
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line) as Line);
}

/** Returns the name of the file in which a fixture's writer listed its contents. */
export function expectedOf(fixture: string, extension = 'json'): string {
  return fixture.replace(/\.(?:jsonl|sql|tar)(?:\.gz)?$/, `.expected.${extension}`);
}

/** Returns the files of the project in which the fixtures were written. */
export function projectFiles(): Record<string, string> {
  const names = readdirSync(fixturePath('project'));
  return Object.fromEntries(names.map((name) => [name, fixtureText(`project/${name}`)]));
}
