/**
 * The formats in which users keep data. Each one opens in every later release, if necessary through a
 * migration in its reader. docs/contributing/stored-formats.md describes how to change one.
 */
import { ownRelease } from '../../core/version.ts';
import { msg, type StructuredMessage } from './message.ts';

/** A format and the range of its versions that this release reads. */
export interface StoredFormat {
  /** The noun for one file, link or database in this format. */
  readonly noun: StructuredMessage;
  /** The oldest version that the reader opens. It never increases. */
  readonly oldest: number;
  /** The version that this release writes. */
  readonly version: number;
  /**
   * The name of the function or class that reads it. This module is below all of them, so it imports none.
   */
  readonly reader: string;
}

/**
 * Every stored format. The data states its version here:
 *
 *     stored failures          the key `$version`, without which it is 1
 *     a trace                  after the magic string
 *     JSON lines, a history    the first line
 *     swarm results            the first line of each session
 *     a share link             the parameter `v`
 *     a fleet                  the table `format`
 */
export const storedFormats = {
  failures: {
    noun: msg('format/failures', 'file of stored failures'),
    oldest: 1,
    version: 4,
    reader: 'readFailures',
  },
  /**
   * Source code against the public API. It states no version: `simTest` refuses an unknown option by name.
   */
  exportedTest: {
    noun: msg('format/exported-test', 'exported test'),
    oldest: 1,
    version: 1,
    reader: 'simTest',
  },
  trace: { noun: msg('format/trace', 'trace'), oldest: 3, version: 7, reader: 'decodeRunFile' },
  traceLines: {
    noun: msg('format/trace-lines', 'JSON lines trace'),
    oldest: 1,
    version: 5,
    reader: 'JsonLinesReader',
  },
  history: { noun: msg('format/history', 'history'), oldest: 1, version: 1, reader: 'parseJsonLines' },
  results: {
    noun: msg('format/results', 'file of swarm results'),
    oldest: 2,
    version: 5,
    reader: 'parseResults',
  },
  link: { noun: msg('format/link', 'share link'), oldest: 1, version: 3, reader: 'specOfLink' },
  /** etcd's own format, whose version is a release of etcd. The server compares it with `ownRelease`. */
  dataDirectory: {
    noun: msg('format/data-directory', 'data directory'),
    oldest: 3004,
    version: ownRelease,
    reader: 'serve',
  },
  fleet: { noun: msg('format/fleet', 'fleet'), oldest: 6, version: 8, reader: 'Database' },
} as const satisfies Record<string, StoredFormat>;

/**
 * Returns why this release cannot read data that states the version `found`, or null if it can. A reader
 * calls it before it validates anything else, because another version may have other fields.
 */
export function findVersionProblem(
  { noun, oldest, version }: StoredFormat,
  found: unknown,
): StructuredMessage | null {
  const stated = typeof found === 'number' && Number.isInteger(found) ? found : null;
  if (stated !== null && stated >= oldest && stated <= version) return null;
  if (stated !== null && stated > version)
    return msg(
      'format/newer',
      'a newer release of detcd wrote this {noun}, in format version {stated}. This release reads up to version {version}: upgrade detcd',
      { noun, stated, version },
    );
  return msg('format/unknown', 'expected this {noun} to have format version {versions}, found {found}', {
    noun,
    versions: oldest === version ? String(version) : `${oldest}-${version}`,
    found: (JSON.stringify(found) ?? 'none').slice(0, 20),
  });
}
