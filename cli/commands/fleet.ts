/**
 * `detcd fleet`. Its implementation is the optional package `@detcd/fleet`, because few users need the database
 * clients that it depends on.
 */
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { buildIfMissing, resolveOptional } from '../../core/host/package_root.ts';
import { version } from '../../core/version.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import type { CliCommand } from '../shared/command.ts';

type Definition = (command: CliCommand) => void;

const howToInstall = `Install it with \`npm install --save-dev ./detcd-fleet-${version}.tgz\`. \`npm pack --workspace fleet\` in a clone of detcd writes that file (docs/how-to/fleet.md).`;

/** Returns the fleet's definition of the command, or else one that explains how to install the fleet. */
export async function loadFleet(): Promise<Definition> {
  const manifest = resolveOptional('@detcd/fleet/package.json');
  if (manifest === undefined) return unavailable('needs the package @detcd/fleet, which is not installed');
  const installed = (JSON.parse(readFileSync(manifest, 'utf8')) as { version: string }).version;
  if (installed !== version)
    return unavailable(`needs version ${version} of @detcd/fleet, but ${dirname(manifest)} has ${installed}`);
  buildIfMissing('fleet');
  const entry = pathToFileURL(join(dirname(manifest), 'dist/command.js'));
  return ((await import(entry.href)) as { defineFleet: Definition }).defineFleet;
}

function unavailable(problem: string): Definition {
  const message = `detcd fleet ${problem}. ${howToInstall}`;
  return (command) =>
    void command.explain(message).runsUnparsed(() => {
      throw new UsageError(message);
    });
}
