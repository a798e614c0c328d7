/** The form of a row in the table of verdicts, and the files that are written for it. */
import * as library from '../../sim/api/library.ts';

/** The subjects for which the table must have a row. */
export const topics = [
  'works without faults',
  'nothing crashes',
  'returns to normal',
  'properties hold',
  'tested something',
  'goals',
  'determinism',
  'leaks',
  'fresh modules',
  'data files',
  'callback',
  'node',
  'go',
  'posix',
  'generator',
  'async workload',
  'client program',
  'httpWorkload',
  'tests()',
] as const;

/**
 * A broken program and its correct twin, which must pass. Their sources differ only in the word `BROKEN`, which
 * becomes `true` or `false`. The bug must show with every seed, because `detcd run` has only one.
 */
export interface Row {
  /** In lower case, with hyphens. */
  readonly name: string;
  readonly covers: readonly (typeof topics)[number][];
  /** The outcome of the broken program. It is `passed` for a bug that only gets a warning. */
  readonly outcome: 'failed' | 'inconclusive' | 'usage' | 'passed';
  /** The text that every column must report for the broken program. A test's shards keep only a violation's id. */
  readonly cause: string | RegExp;
  /** The source of the scenario's fields. The exports of `detcd` need no import. */
  readonly scenario: string;
  /** The source above the scenario, such as imports and a callback program. */
  readonly preamble?: string;
  /** Further files, by their paths from the scenario's. */
  readonly files?: Readonly<Record<string, string>>;
  /** The seeds that the verdict needs (default: any number). With it, the row has no cell with one seed. */
  readonly seeds?: number;
  /** False if the machine lacks Go or an engine (default true). */
  readonly canRun?: boolean;
  /** Whether the merge gate leaves it out (default false). */
  readonly isExpensive?: boolean;
}

/** One of the two programs of a row. */
export interface Twin {
  readonly row: Row;
  readonly isBroken: boolean;
}

/** Whether a scenario is written in the file that uses it, or is the default export of its own file. */
export type Form = 'inline' | 'file';

/** Two seeds give each job and each shard one. */
export const seedsOf = (row: Row): number => row.seeds ?? 2;

export const scenarioPathOf = ({ name }: Row): string => `./${name}/scenario.mjs`;
export const testPathOf = ({ name }: Row): string => `./${name}/${name}.test.mjs`;
/** A module whose default export is the result of `search`. */
export const searchPathOf = ({ name }: Row): string => `./${name}/search.mjs`;

/** A module whose default export is the result of `run`. */
export const runPathOf = ({ name }: Row): string => `./${name}/run.mjs`;

/** Returns a twin's files, by their paths in the project. `entryPoint` is where `simTest` comes from. */
export function filesOf({ row, isBroken }: Twin, form: Form, entryPoint = 'detcd'): Record<string, string> {
  const { name, preamble = '', scenario } = row;
  const used = Object.keys(library).filter((each) => `${preamble}\n${scenario}`.includes(`${each}(`));
  const inline = `import { ${used.join(', ')} } from 'detcd';\n${preamble}\nconst subject = {\n${scenario}\n};\n`;
  const subject = form === 'inline' ? inline : "import subject from './scenario.mjs';\n";
  const plan = { seeds: seedsOf(row), singleFaults: 0 };
  const options = { ...plan, shrinkAttempts: 0, ...(form === 'file' && { file: './scenario.mjs' }) };
  const searched = form === 'inline' ? 'subject' : JSON.stringify(scenarioPathOf(row));
  const calling = (entry: string, given: object): string => `import { ${entry} } from 'detcd';
${form === 'inline' ? inline : ''}export default await ${entry}(${searched}, ${JSON.stringify(given)});`;
  const files = {
    ...Object.fromEntries(Object.entries(row.files ?? {}).map(([path, text]) => [`${name}/${path}`, text])),
    [scenarioPathOf(row)]: `${inline}export default subject;`,
    [testPathOf(row)]: `import { simTest } from '${entryPoint}';
${subject}simTest('${name}', ${JSON.stringify(options)}, subject);`,
    [searchPathOf(row)]: calling('search', plan),
    [runPathOf(row)]: calling('run', {}),
  };
  return Object.fromEntries(
    Object.entries(files).map(([path, text]) => [path, text.replaceAll('BROKEN', String(isBroken))]),
  );
}
