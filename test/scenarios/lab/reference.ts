/** The lab's reference solution, and solutions that are derived from its text. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { packageRoot } from '../../../core/host/package_root.ts';

/** Replaces a text that occurs exactly once. */
export type Edit = readonly [from: string, to: string];

const read = (path: string): string => readFileSync(join(fileURLToPath(packageRoot), path), 'utf8');

export const referenceSource = read('test/scenarios/lab/testdata/raft.ts');

/** Returns the source of the skeleton that students start from. */
export const readSkeleton = (): string => read('scenarios/lab/template/raft.ts');

/** Returns the reference solution with these edits. Throws unless each one applies in exactly one place. */
export function edited(edits: readonly Edit[]): string {
  return edits.reduce((source, [from, to]) => {
    const parts = source.split(from);
    if (parts.length !== 2) throw new Error(`expected one occurrence, found ${parts.length - 1}: ${from}`);
    return parts.join(to);
  }, referenceSource);
}

/** Rewrites the reference solution, or a mutant of it, so that it awaits each sync, timer and response. */
export function withAwait(source: string): string {
  const after = `function after(ms: number, then: () => void): Timer {
    let isCancelled = false;
    void (async () => {
      await machine.sleep(ms);
      if (!isCancelled) then();
    })();
    return { cancel: () => void (isCancelled = true) };
  }`;
  return source
    .replaceAll('machine.after(', 'after(')
    .replace(
      'export function raft(machine: Machine): Program {',
      `export async function raft(machine: Machine) {\n${after}`,
    )
    .replace('function send(', 'async function send(')
    .replace(
      'records.sync(() => machine.send(to, message));',
      'await records.sync();\nmachine.send(to, message);',
    )
    .replaceAll('records.sync(() => {});', 'void records.sync();')
    .replace('onMessage(', 'async onMessage(')
    .replace(
      'onRequest: onCommand',
      'onRequest: async (command, respond) => respond(await new Promise((done) => onCommand(command, done)))',
    );
}
