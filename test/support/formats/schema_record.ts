/** Compares a format's schema with its record, whose first line is the version. */

/** How a schema differs from its record. Only `renewable` may be written to the record. */
export interface SchemaChange {
  readonly kind: 'none' | 'renewable' | 'needsVersion';
  /** The lines that the schema has lost (`-`) and gained (`+`). */
  readonly lines: readonly string[];
}

export function formatRecord(version: number, schema: readonly string[]): string {
  return `version ${version}\n${schema.toSorted().join('\n')}\n`;
}

const faultKindOf = (line: string): string | undefined => /^fault\(([^)]+)\)/.exec(line)?.[1];

/**
 * A new kind of fault needs no version. The kinds are an open set, to which any service can add, and a release
 * refuses to inject one that it does not know.
 */
export function compareWithRecord(record: string, version: number, schema: readonly string[]): SchemaChange {
  const [head = '', ...recorded] = record.trimEnd().split('\n');
  const recordedVersion = Number(head.replace('version ', ''));
  const [before, now] = [new Set(recorded), new Set(schema)];
  const lost = recorded.filter((line) => !now.has(line));
  const gained = schema.filter((line) => !before.has(line));
  const lines = [...lost.map((line) => `- ${line}`), ...gained.map((line) => `+ ${line}`)];
  if (version !== recordedVersion)
    return { kind: version > recordedVersion ? 'renewable' : 'needsVersion', lines };
  if (lines.length === 0) return { kind: 'none', lines };
  const knownKinds = new Set([undefined, ...recorded.map(faultKindOf)]);
  const hasOnlyNewFaults = lost.length === 0 && gained.every((line) => !knownKinds.has(faultKindOf(line)));
  return { kind: hasOnlyNewFaults ? 'renewable' : 'needsVersion', lines };
}
