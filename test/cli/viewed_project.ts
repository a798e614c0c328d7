/** A project whose scenario `detcd view` serves, for the tests of reloading. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { installIn } from '../sim/search/swarm/my_scenario.ts';
import { root } from '../tidy/sources.ts';

const stage = `import { callback } from 'detcd';
import { program } from './program.ts';
export default { machines: { n: callback(program, { namePrefix: 'n' }) }, *nemesis() {} };
`;

/**
 * Returns a program whose members each have one entry. `extra` becomes its line 4, which runs at each boot.
 * The entry's command also shows whether the machines share their module variables.
 */
export const programWith = (command: string, extra = ''): string => `let boots: number = 0;
export function program(machine: any) {
  const log = [{ term: 1, command: ['${command}', ++boots] }];
  ${extra}
  machine.show({ role: machine.number === 1 ? 'leader' : 'follower', term: 1, log, commitIndex: 1 });
  return {};
}
`;

export interface ViewedProject {
  readonly address: string;
  /** Saves a file as many editors do, by renaming a temporary one. */
  readonly save: (name: string, text: string) => void;
  readonly stderr: () => string;
}

/** Serves `stage.ts`, which imports `program.ts`, until the test ends. */
export async function viewProject(): Promise<ViewedProject> {
  const folder = mkdtempSync(join(tmpdir(), 'detcd-viewed-'));
  const save = (name: string, text: string): void => {
    writeFileSync(join(folder, '.saving'), text);
    renameSync(join(folder, '.saving'), join(folder, name));
  };
  installIn(folder);
  save('stage.ts', stage);
  save('program.ts', programWith('first'));
  const server = spawn(process.execPath, [join(root, 'cli/detcd.mjs'), 'view', './stage.ts'], {
    cwd: folder,
  });
  onTestFinished(() => {
    server.kill();
    rmSync(folder, { recursive: true });
  });
  let stderr = '';
  server.stderr.on('data', (data) => (stderr += String(data)));
  const output = String(await Promise.race([once(server.stdout, 'data'), once(server, 'close')]));
  const [address] = /http\S+/.exec(output) ?? [];
  if (address === undefined) throw new Error(`detcd view did not start: ${stderr}`);
  return { address, save, stderr: () => stderr };
}
