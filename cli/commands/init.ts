/** `detcd init` writes the template of a first test (cli/init). It runs nothing, and changes no file. */
import { existsSync, writeFileSync } from 'node:fs';
import { join, relative, resolve } from 'node:path';
import { shellQuote } from '../../core/host/printing.ts';
import { version } from '../../core/version.ts';
import { writeError } from '../../sim/files/errors.ts';
import { exitCodes } from '../../sim/report/exit_codes.ts';
import { findInstalled } from '../../sim/runtimes/node/launch/project.ts';
import { readProject } from '../init/project.ts';
import {
  targetOf,
  testFiles,
  testSource,
  vitestConfigSource,
  workloadFile,
  workloadSource,
} from '../init/template.ts';
import { type CliCommand, print } from '../shared/command.ts';

/** Defines `detcd init`. */
export function defineInit(command: CliCommand): void {
  command
    .explain(
      `Writes the template of a first test for the Node or Go service in DIR. It fills in what package.json or go.mod
      states, and marks the rest with TODO. It runs nothing, and never overwrites a file (docs/reference/init.md).`,
    )
    .argument('[DIR]', "the service's directory", '.')
    .exitCodes('0 written or kept, 2 nothing written')
    .runs(init);
}

function init(directory: string): number {
  const project = readProject(directory);
  const target = targetOf(project);
  const existing = testFiles.find((name) => existsSync(join(directory, name)));
  const lines = [
    writeNew(
      join(directory, existing ?? target.file),
      testSource(project, target),
      'the machines and the checks',
    ),
    writeNew(join(directory, workloadFile), workloadSource, 'the requests'),
  ];
  if (target.usesVitest && existing === undefined)
    lines.push(
      writeNew(
        join(directory, 'vitest.config.mjs'),
        vitestConfigSource,
        "detcd's plugin, for --watch and --changed",
      ),
    );
  const commands = [
    ...(relative('.', directory) === '' ? [] : [`cd ${shellQuote(directory)}`]),
    ...(findInstalled(resolve(directory), 'detcd') === undefined
      ? [`npm install --save-dev ./detcd-${version}.tgz`]
      : []),
    target.command,
  ];
  // The command of an existing test is the user's own.
  if (existing === undefined)
    lines.push(
      '',
      'The test fails until you complete the lines marked TODO. Then run:',
      ...commands.map((each) => `  ${each}`),
    );
  print(lines.join('\n'));
  return exitCodes.passed;
}

/** Writes a file unless it exists, and returns the line that says which. */
function writeNew(path: string, text: string, contents: string): string {
  try {
    writeFileSync(path, text, { flag: 'wx' });
    return `Wrote ${path}: ${contents}`;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return `Kept ${path}, which exists already`;
    throw writeError(`${path}: can't write there`, error);
  }
}
