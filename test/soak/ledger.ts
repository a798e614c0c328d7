/**
 * The soak's ledger: a file of JSON lines that is only appended to. It is the soak's whole state. The next
 * seeds, the open failures and the missed goals all follow from it.
 */
import { appendFileSync, existsSync, mkdirSync, readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import * as z from 'zod';
import { UsageError } from '../../sim/base/usage_error.ts';

const failureSchema = z.object({
  message: z.string(),
  /** A shell command that exits with 0 once the failure is fixed. It identifies the failure. */
  reproduce: z.string(),
});

const outcomeSchema = z.object({
  /** The seed after the last one that the search used. */
  nextSeed: z.number(),
  runs: z.number(),
  failures: z.array(failureSchema),
  /** The reasons why the absence of failures proves nothing. */
  inconclusive: z.array(z.string()),
  /** The scenarios that need a tool which is not installed. */
  skipped: z.array(z.string()).optional(),
  /** Each goal was reached in `reached` of `of` runs. */
  goals: z.array(z.object({ scenario: z.string(), goal: z.string(), reached: z.number(), of: z.number() })),
});

const stamp = { date: z.string(), commit: z.string() };
const entrySchema = z.discriminatedUnion('kind', [
  outcomeSchema.extend({ ...stamp, kind: z.literal('search'), name: z.string(), firstSeed: z.number() }),
  z.object({ ...stamp, kind: z.literal('fix'), reproduce: z.string() }),
]);

export type Failure = z.infer<typeof failureSchema>;
export type SearchOutcome = z.infer<typeof outcomeSchema>;
export type LedgerEntry = z.infer<typeof entrySchema>;

export class Ledger {
  readonly path: string;
  private readonly entries: LedgerEntry[];

  /** Reads the file if it exists. Throws UsageError if a line is damaged. */
  constructor(path: string) {
    this.path = path;
    const lines = existsSync(path) ? readFileSync(path, 'utf8').split('\n') : [];
    this.entries = lines.flatMap((line, at) => {
      try {
        return line === '' ? [] : entrySchema.parse(JSON.parse(line));
      } catch {
        throw new UsageError(
          `${path}:${at + 1}: this is not an entry of the ledger. Repair or delete the line.`,
        );
      }
    });
  }

  append(entry: LedgerEntry): void {
    mkdirSync(dirname(this.path), { recursive: true });
    appendFileSync(this.path, `${JSON.stringify(entry)}\n`);
    this.entries.push(entry);
  }

  /** The first seed that no search has used, unless the ledger is empty. */
  get nextSeed(): number | undefined {
    return this.entries.findLast((entry) => entry.kind === 'search')?.nextSeed;
  }

  /** The failures whose replay has not passed since they were found, each with the commit that found it. */
  get openFailures(): (Failure & { commit: string })[] {
    const open = new Map<string, Failure & { commit: string }>();
    for (const entry of this.entries) {
      if (entry.kind === 'fix') open.delete(entry.reproduce);
      else
        for (const failure of entry.failures)
          open.set(failure.reproduce, { ...failure, commit: entry.commit });
    }
    return [...open.values()];
  }

  /** Returns the number of runs that have missed a goal since the last search that reached it. */
  missesOf(scenario: string, goal: string): number {
    return this.entries
      .flatMap((entry) => (entry.kind === 'search' ? entry.goals : []))
      .filter((each) => each.scenario === scenario && each.goal === goal)
      .reduce((misses, { reached, of }) => (reached > 0 ? 0 : misses + of), 0);
  }
}
