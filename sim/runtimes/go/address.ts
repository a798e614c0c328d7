/**
 * The address of Go packages as a scenario: their pattern, and then the flags of `go test`, as in
 * `./server -- -run TestLease`. One string lets every command, thread and record name the same tests.
 */

/** The parts of an address. */
export interface GoAddress {
  /** A directory, or `DIRECTORY/...`. */
  readonly pattern: string;
  readonly goArgs: readonly string[];
}

const separator = ' -- ';

export function formatGoAddress({ pattern, goArgs }: GoAddress): string {
  const words = goArgs.map((word) => word.replaceAll(/[% ]/g, encodeURIComponent));
  return words.length === 0 ? pattern : pattern + separator + words.join(' ');
}

/** Splits any address. One without flags is its own pattern. */
export function parseGoAddress(address: string): GoAddress {
  const at = address.indexOf(separator);
  // The name of a `simTest` may contain the separator.
  if (at < 0 || /\.[cm]?[jt]sx?[#?]/.test(address.slice(0, at))) return { pattern: address, goArgs: [] };
  const words = address.slice(at + separator.length).split(' ');
  return {
    pattern: address.slice(0, at),
    goArgs: words.map((word) => word.replaceAll(/%2[05]/g, decodeURIComponent)),
  };
}

/** Returns the directory at which a pattern starts. */
export function directoryOfPattern(pattern: string): string {
  return pattern.replace(/[\\/]\.\.\.$/, '');
}
