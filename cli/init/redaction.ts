/** Redacts all that `detcd init` prints. It knows more secrets than a run, which sees only the test's own. */
import { posix } from 'node:path';
import { ignoringErrors } from '../../sim/files/leftovers.ts';
import { Redactor } from '../../sim/trace/redact.ts';
import type { Application } from './application.ts';
import { wordsOf } from './command_line.ts';
import { readCompose } from './compose.ts';
import { readDockerfile } from './plan.ts';
import { commandWithoutSecrets, isHarmless } from './secrets.ts';
import { findEnvFiles, readVariables } from './variables.ts';

/** Returns the text without secrets, unless DETCD_REDACT is 0. */
export function redactOutput(text: string, application: Application | undefined): string {
  if (process.env['DETCD_REDACT'] === '0') return text;
  const settings = (application === undefined ? [] : secretsOf(application)).flatMap((value) => [
    { password: value },
    // A part of it, such as the password of a URL, may be printed alone.
    { value },
  ]);
  return new Redactor(settings).redact(text);
}

/** It ignores malformed files, because the text may be the error about one. */
function secretsOf(application: Application): string[] {
  const { directory, folders, manifest } = application;
  const { example } = findEnvFiles(application);
  const services = ignoringErrors(() => readCompose(directory, folders, {}))?.services ?? [];
  const files = [
    ...folders.flatMap((folder) =>
      directory
        .names(folder)
        .filter((name) => /^\.env(?:$|[._-])|\.env$/.test(name))
        .map((name) => posix.join(folder, name)),
    ),
    ...services.flatMap(({ envFiles }) => envFiles),
  ].filter((file) => file !== example);
  const variables = [
    ...files.flatMap((file) => ignoringErrors(() => readVariables(directory, file, true)) ?? []),
    ...services.flatMap(({ environment }) =>
      Object.entries(environment).map(([name, value]) => ({ name, value })),
    ),
  ];
  const commands = [
    ignoringErrors(() => readDockerfile(directory).command) ?? [],
    ...services.map(({ command }) => command),
    ...Object.values(manifest.scripts).map(wordsOf),
  ];
  return [
    ...variables.flatMap(({ name, value = '' }) => (isHarmless(name, value) ? [] : value)),
    ...commands.flatMap((words) => secretsIn(application, words)),
  ];
}

/** Returns the values of a command's flags and assignments that a test would not copy. */
function secretsIn(application: Application, words: readonly string[]): string[] {
  const cleaned = commandWithoutSecrets(application, words);
  return words.flatMap((word, at) => {
    if (word === cleaned[at]) return [];
    if (/^-[a-z]*c$/.test(words[at - 1] ?? '')) return secretsIn(application, wordsOf(word));
    const value = word.replace(/^[\w.-]+=(?=[^=])|^-[a-z]/i, '');
    // Another operand is the name of a tool or a file, which the report must be able to show.
    return value !== word || words[at - 1]?.startsWith('-') === true ? value : [];
  });
}
