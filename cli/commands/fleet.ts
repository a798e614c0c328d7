/**
 * `detcd fleet`. Its implementation is the optional package `@detcd/fleet`, because few users need the
 * database clients that it depends on.
 */
import { existsSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { buildIfMissing } from '../../sim/files/build_on_demand.ts';
import { resolveOptional } from '../../core/host/package_root.ts';
import { version } from '../../core/version.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import type { CliCommand } from '../shared/command.ts';

type Definition = (command: CliCommand) => void;

const howToInstall = `Run \`npm pack --workspace fleet\` in a clone of detcd, and then \`npm install --save-dev CLONE/detcd-fleet-${version}.tgz\` in the project that has detcd (docs/how-to/fleet.md).`;

/** Returns the fleet's definition of the command, or else one that explains how to install the fleet. */
export async function loadFleet(): Promise<Definition> {
  const manifest = resolveOptional('@detcd/fleet/package.json');
  if (manifest === undefined) return unavailable('needs the package @detcd/fleet, which is not installed');
  const installed = (JSON.parse(readFileSync(manifest, 'utf8')) as { version: string }).version;
  if (installed !== version)
    return unavailable(`needs version ${version} of @detcd/fleet, but ${dirname(manifest)} has ${installed}`);
  if (!importsDetcd(manifest))
    return unavailable(`found @detcd/fleet in ${dirname(manifest)}, but no detcd beside it`);
  buildIfMissing('fleet');
  const entry = pathToFileURL(join(dirname(manifest), 'dist/command.js'));
  return ((await import(entry.href)) as { defineFleet: Definition }).defineFleet;
}

function importsDetcd(manifest: string): boolean {
  const places = createRequire(manifest).resolve.paths('detcd') ?? [];
  return places.some((place) => existsSync(join(place, 'detcd')));
}

function unavailable(problem: string): Definition {
  const message = `detcd fleet ${problem}. ${howToInstall}`;
  return (command) =>
    void command.explain(message).runsUnparsed(() => {
      throw new UsageError(message);
    });
}
