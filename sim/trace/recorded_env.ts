/** The variables of `--env`, as traces and results store them. */
import * as z from 'zod';

/** The values by name. Null stands for a value that is withheld, such as a credential. */
export type RecordedEnv = Readonly<Record<string, string | null>>;

/** Matches the name of an environment variable. */
export const variableNamePattern = /^[A-Za-z_][\w.-]*$/;

/** Matches the values that may be stored. A command with any other would not be one line of text. */
export const storedValuePattern = /^\P{Cc}*$/u;

/** The schema of `RecordedEnv`. */
export const recordedEnvSchema: z.ZodType<RecordedEnv> = z.record(
  z.string().regex(variableNamePattern, 'the name of a variable'),
  z.string().regex(storedValuePattern, 'a string on one line').nullable(),
);
