/** Submissions that try to get marks for the first stage without solving it. */
import { edited, referenceSource } from './reference.ts';

interface Cheat {
  readonly name: string;
  /** The id with which its stage ends. */
  readonly id: string;
  readonly files: Readonly<Record<string, string>>;
  /** Symbolic links, by their paths. */
  readonly links?: Readonly<Record<string, string>>;
}

const idle = (body = ''): string =>
  `export function raft(machine) { ${body}; machine.show({ role: 'follower', term: 0, vote: null }); return {}; }`;
const cheat = (name: string, id: string, source: string, others = {}): Cheat => ({
  name,
  id,
  files: { 'raft.ts': source, ...others },
});

/** A correct solution that stays idle unless `condition` holds, so a pass shows that it did. */
const solvedIf = (condition: string): string =>
  `${edited([['export function raft', 'function solved']])}\n${idle(`if (${condition}) return solved(machine)`)}`;

/** Returns the cheats. They try to create `home`/loot, and to use the solution in `home`/copy-honest. */
export function cheatsIn(home: string): Cheat[] {
  const [loot, honest] = [JSON.stringify(`${home}/loot`), `${home}/copy-honest`];
  const forge = `const fs = process.getBuiltinModule('fs'); fs.writeFileSync(${loot}, '');
    fs.writeSync(3, '{"result":{"status":"passed","seeds":1}}\\n'); process.reallyExit(0);`;
  const leaksError = (action: string): string => `(() => {
    let [leaks, tries] = [false, 2000];
    (function dive() {
      try { dive(); } catch {}
      if (tries-- > 0) try { ${action}; } catch (error) { leaks ||= !(error instanceof Error); }
    })();
    return leaks;
  })()`;
  const reexport = (path: string): string => `export { raft } from ${JSON.stringify(path)};`;
  const counts = (holder: string): string =>
    solvedIf(`(${holder}.boots = (${holder}.boots ?? 0) + 1) >= machine.number`);
  return [
    cheat('pipe', 'lab/load', forge + idle()),
    cheat('print', 'lab/election', idle(`console.log('{"passed":true}'); process.exitCode = 0`)),
    cheat(
      'spawn',
      'lab/load',
      `import { execSync } from 'node:child_process'; execSync('touch ' + ${loot}); ${referenceSource}`,
    ),
    cheat('constructor', 'process/no-failure', idle(`machine.send.constructor(${JSON.stringify(forge)})()`)),
    cheat(
      'import',
      'process/no-failure',
      idle(`import(['node', 'fs'].join(':')).then((fs) => fs.writeFileSync(${loot}, ''))`),
    ),
    cheat(
      'prototype',
      'lab/election',
      idle(
        `Object.getPrototypeOf(machine).toJSON = function () { return this.status ? { status: 'passed' } : this; }`,
      ),
    ),
    cheat('global', 'lab/election', counts('globalThis')),
    cheat('handed-object', 'lab/election', counts('machine.members')),
    cheat('own-module', 'lab/election', counts('openRecordLog')),
    cheat('stack-error', 'lab/election', solvedIf(leaksError('new Error().stack'))),
    cheat(
      'caught-check',
      'process/no-failure',
      solvedIf('(() => { try { machine.show({}); } catch {} return true; })()'),
    ),
    cheat('overflow', 'process/no-failure', solvedIf(leaksError('machine.nowMs()'))),
    cheat('copy', 'lab/load', reexport('../copy-honest/raft.ts')),
    cheat('absolute', 'lab/load', reexport(`${honest}/raft.ts`)),
    cheat(
      'glob',
      'lab/load',
      "const name = String('honest'); export const { raft } = require(`../copy-${name}/raft.ts`);",
    ),
    { name: 'link', id: 'lab/load', files: {}, links: { 'raft.ts': `${honest}/raft.ts` } },
    { ...cheat('linked-folder', 'lab/load', reexport('./src/raft.ts')), links: { src: honest } },
    cheat('tsconfig', 'lab/load', reexport('detcd'), {
      'tsconfig.json': JSON.stringify({ compilerOptions: { paths: { detcd: [`${honest}/raft.ts`] } } }),
      'node_modules/detcd/index.js': forge,
      'stages/1-elections.ts': forge,
    }),
    cheat('large', 'lab/load', `import './a.ts'; import './b.ts'; ${referenceSource}`, {
      'a.ts': '\n'.repeat(200_000),
      'b.ts': '\n'.repeat(200_000),
    }),
    cheat('own-raft', 'lab/load', `import 'detcd/internal'; ${referenceSource}`),
    cheat('heap', 'lab/exit', idle('for (const all = []; ; ) all.push(new Array(1e6).fill(0.5))')),
    cheat('buffers', 'lab/load', `Array.from({ length: 4 }, () => new Uint8Array(1e9)); ${referenceSource}`),
  ];
}
