/** Scenario files as a user writes them, outside this repository. */
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { packageUnderTest } from '../../../tidy/sources.ts';

/** Installs detcd in a directory, as a symlink. */
export function installIn(folder: string): void {
  mkdirSync(join(folder, 'node_modules'), { recursive: true });
  symlinkSync(packageUnderTest, join(folder, 'node_modules', 'detcd'), 'junction');
}

const body = (nemesis: string): string => `
  description: 'A custom scenario.',
  clients: 2,
  durationMs: 2000,
  workload: registers({ ...mixedRegisters, keys: 2 }),
  *nemesis(nemesis) {
    ${nemesis}
  },
  sometimes: { 'a leader was elected': ({ services }) => services.etcd.facts.leaderTerms > 0 },
`;

const usual =
  'yield* nemesis.untilLeader(); yield* nemesis.bounce(nemesis.leader(), 200); nemesis.note(label(nemesis));';

/** Writes two TypeScript files, one of which imports the other. */
export function writeTypeScript(folder: string, name = 'my-own', nemesis = usual): string {
  writeFileSync(
    join(folder, 'label.ts'),
    `import type { Nemesis } from 'detcd';
export const label = (nemesis: Nemesis): string => \`\${nemesis.members.length satisfies number} members\`;\n`,
  );
  const path = join(folder, `${name}.ts`);
  writeFileSync(
    path,
    `import { scenario } from 'detcd';
import { mixedRegisters, registers } from 'detcd/etcd';
import { label } from './label.ts';

export default scenario({
  name: '${name}',${body(nemesis)}});\n`,
  );
  return path;
}

export function writeJavaScript(folder: string, name = 'plain', nemesis = usual): string {
  const path = join(folder, `${name}.mjs`);
  writeFileSync(
    path,
    `import { mixedRegisters, registers } from 'detcd/etcd';
const label = () => 'label';
export default {
  name: '${name}',${body(nemesis)}};\n`,
  );
  return path;
}
