/**
 * `npm run fuzz`: attacks members of the built program, and its readers of files, with inputs that are made from a seed.
 *
 *     corpus     what once failed (test/fuzz/corpus), all of it
 *     round      a cluster, or a reader's process; each door has its part of the time; then what can only be judged afterwards
 *     failure    its suspects are tried one after the other on a new cluster; the one that does it is written to runs/fuzz, and the rounds go on
 *
 * Number N of a seed is the same input whenever it is made: `--seed 7 --number N` tries that one alone.
 */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { extname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { packageRoot } from '../../core/serve/config/package_root.ts';
import { RandomStream } from '../../sim/world/random.ts';
import { killed, survives } from '../serve/server/chaos.ts';
import { type ClusterIds, type Door, doors } from './doors.ts';
import { anyFile, type FileKind, ReaderProcess, readers, Samples } from './files.ts';
import { type Attack, type Failure, Target } from './target.ts';

const usage = `usage: npm run fuzz [-- DOORS... | FILES...] [--time T] [--seed N] [--number N] [--members N]

Attacks members of the built program and looks whether an honest client is answered in time, memory stays, and nothing is lost.
DOORS: ${Object.keys(doors).join(', ')}, files (default: all of these); kill (kill -9 on three members under load).
FILES are inputs that an earlier run wrote: they are tried again, one after the other.

  --time T     such as 90s or 10m, all doors together (default 60s)
  --seed N     which inputs (default: by the clock)
  --number N   only the one with this number
  --members N  members of the cluster (default 1, and 3 for peers)

exit codes: 0 nothing found, 1 a failure, or a round that could not be judged, 2 a mistake on the command line`;

type DoorName = keyof typeof doors;
const doorNames = Object.keys(doors) as readonly DoorName[];
const corpus = fileURLToPath(new URL('test/fuzz/corpus/', packageRoot));
const found = 'runs/fuzz';
/** Connections at a time. */
const width = 16;
/** When something has failed: how many are looked at. */
const suspectsMax = 64;
/** A cluster is judged at least this often. */
const roundMsMax = 5 * 60 * 1000;

interface Choice {
  /** Null: as each door has it. */
  readonly members: number | null;
  readonly seed: string;
}

function say(line: string): void {
  process.stdout.write(`${line}\n`);
}

/** Rounds that nobody could judge: the machine had no time for their members. */
let unjudged = 0;

/** A failure is told once: numbers aside, the next one with the same words is the same. */
const told = new Set<string>();

function isNew(what: string): boolean {
  const words = what.replace(/\d+/g, '').slice(0, 400);
  const isFirst = !told.has(words);
  told.add(words);
  return isFirst;
}

function keep(door: string, seed: string, number: number, ending: string, bytes: Buffer): void {
  mkdirSync(found, { recursive: true });
  const path = join(found, `${seed}-${number}.${ending}`);
  writeFileSync(path, bytes);
  say(
    `  ${path}    again: npm run fuzz -- ${path}    or: npm run fuzz -- ${door} --seed ${seed} --number ${number}`,
  );
}

// --- members

function attackOf(door: DoorName, seed: string, number: number, target: Target): Attack {
  const { port, waitMsMax, input }: Door = doors[door];
  const bytes = input(new RandomStream(`${seed}/${door}/${number}`), target.ids);
  return { door, number, port, waitMsMax, bytes };
}

function membersFor(names: readonly DoorName[], { members }: Pick<Choice, 'members'>): number {
  return members ?? Math.max(1, ...names.map((name) => doors[name].members));
}

const endingOf = (path: string): string => extname(path).slice(1);

/** A file of an input says by its ending for which door it is. */
function doorNamed(path: string): DoorName {
  const door = endingOf(path);
  if (Object.hasOwn(doors, door)) return door as DoorName;
  throw new TypeError(`${path}: expected a door or an input's file, such as 7-123.frames`);
}

/** An input for members' addresses is made to speak of these members. */
function attackIn(path: string, { cluster, members }: ClusterIds): Attack {
  const door = doorNamed(path);
  const { port, waitMsMax }: Door = doors[door];
  const text = readFileSync(path, 'latin1')
    .replace(/(X-Etcd-Cluster-ID): [0-9a-f]+/, `$1: ${cluster}`)
    .replace(/(X-Raft-To): [0-9a-f]+/, `$1: ${members[0]}`);
  return { door, number: 0, port, waitMsMax, bytes: Buffer.from(text, 'latin1') };
}

/** Tries these at once, as many as the width allows; `next` gives null at the end. */
async function attackAll(target: Target, next: () => Attack | null): Promise<number> {
  let count = 0;
  const one = async (): Promise<void> => {
    for (let attack = next(); attack !== null && !target.isBroken; attack = next()) {
      count++;
      await target.attack(attack);
    }
  };
  await Promise.all(Array.from({ length: width }, one));
  return count;
}

/** One cluster; `begun` are the numbers that each door has come to. */
async function round(
  names: readonly DoorName[],
  choice: Choice,
  begun: Record<string, number>,
  ms: number,
): Promise<void> {
  const { seed } = choice;
  const target = await Target.begin(membersFor(names, choice));
  for (const door of names) {
    if (target.isBroken) break;
    const untilMs = Date.now() + ms / names.length;
    const count = await attackAll(target, () => {
      if (Date.now() > untilMs) return null;
      const number = (begun[door] = (begun[door] ?? 0) + 1);
      return attackOf(door, seed, number, target);
    });
    say(`${door.padEnd(9)} ${String(count).padStart(7)} inputs, up to number ${begun[door]}`);
  }
  say(`          ${await target.end()}`);
  if (target.spent !== null && target.failures.length === 0) unjudged++;
  for (const failure of target.failures) if (isNew(failure.what)) await report(failure, choice);
}

/** One after the other, with time for each to do its worst: the one after which it fails again is told. */
async function report({ what, suspects }: Failure, choice: Choice): Promise<void> {
  const { seed } = choice;
  say(`FAILED  ${what}`);
  const last = suspects.slice(-suspectsMax);
  const names = last.map(({ door }) => door as DoorName);
  const target = await Target.begin(membersFor(names, choice));
  const culprit = await firstToBreak(target, last);
  await target.end();
  if (culprit !== null) return keep(culprit.door, seed, culprit.number, culprit.door, culprit.bytes);
  const [first, latest] = [last[0], last.at(-1)];
  if (first === undefined || latest === undefined) return say(`  by many inputs of seed ${seed}, not one`);
  const numbers = `${first.door} ${first.number} to ${latest.door} ${latest.number} of seed ${seed}`;
  say(`  not again when the inputs from then are tried one after the other: ${numbers}`);
}

async function firstToBreak(target: Target, attacks: readonly Attack[]): Promise<Attack | null> {
  for (const attack of attacks) {
    await target.attack(attack);
    await target.settled();
    if (target.isBroken) return attack;
  }
  return null;
}

/** These alone, and whatever is judged afterwards. */
async function replay(attacksFor: (target: Target) => readonly Attack[], members: number): Promise<void> {
  const target = await Target.begin(members);
  await firstToBreak(target, attacksFor(target));
  say(`          ${await target.end()}`);
  for (const { what } of target.failures) if (isNew(what)) say(`FAILED  ${what}`);
}

// --- readers of files

async function readFiles(
  seed: string,
  numbers: { readonly from: number; readonly to: number },
  untilMs: number,
): Promise<number> {
  const samples = new Samples();
  const reader = new ReaderProcess(samples);
  let number = numbers.from;
  for (; number <= numbers.to && Date.now() < untilMs; number++) {
    const { kind, bytes } = anyFile(new RandomStream(`${seed}/files/${number}`), samples);
    const wrong = await reader.judge(kind, bytes, 'one');
    if (wrong === null || !isNew(wrong)) continue;
    say(`FAILED  ${wrong}`);
    keep('files', seed, number, kind, bytes);
  }
  reader.end();
  samples.remove();
  return number - 1;
}

async function readAgain(paths: readonly string[]): Promise<void> {
  const samples = new Samples();
  const reader = new ReaderProcess(samples);
  for (const path of paths) {
    const wrong = await reader.judge(endingOf(path) as FileKind, readFileSync(path), 'all');
    if (wrong !== null && isNew(wrong)) say(`FAILED  ${path}: ${wrong}`);
  }
  reader.end();
  samples.remove();
}

// --- the command line

function msOf(text: string): number {
  const [, count, unit] = /^(\d+)(s|m|h)$/.exec(text) ?? [];
  if (count === undefined) throw new TypeError(`--time: expected a time such as 90s or 10m, got "${text}"`);
  return Number(count) * { s: 1000, m: 60_000, h: 3_600_000 }[unit as 's' | 'm' | 'h'];
}

/** Inputs of files, each tried at its door. */
async function again(paths: readonly string[], choice: Choice): Promise<void> {
  const isRead = (path: string): boolean => Object.hasOwn(readers, endingOf(path));
  const [read, attacks] = [paths.filter(isRead), paths.filter((path) => !isRead(path))];
  const members = membersFor(attacks.map(doorNamed), choice);
  if (attacks.length > 0) await replay(({ ids }) => attacks.map((path) => attackIn(path, ids)), members);
  if (read.length > 0) await readAgain(read);
}

/** Members have their part of the time, those that are alone and those of a cluster in turn, then the readers of files. */
async function fuzz(
  names: readonly DoorName[],
  hasFiles: boolean,
  choice: Choice,
  ms: number,
): Promise<void> {
  const known = readdirSync(corpus).map((name) => join(corpus, name));
  say(`seed ${choice.seed}; first ${known.length} inputs that once failed`);
  if (known.length > 0) await again(known, choice);
  const doorMs = ms / (names.length + (hasFiles ? 1 : 0));
  const rounds = Math.ceil(ms / roundMsMax);
  const begun: Record<string, number> = {};
  for (let left = rounds; left > 0; left--) {
    // `large` gets its own cluster, because the other inputs delete keys, compact history and raise alarms.
    const shared = [1, 3].map((members) =>
      names.filter((name) => name !== 'large' && doors[name].members === members),
    );
    for (const some of [...shared, names.filter((name) => name === 'large')]) {
      if (some.length > 0) await round(some, choice, begun, (doorMs * some.length) / rounds);
    }
  }
  if (!hasFiles) return;
  const count = await readFiles(choice.seed, { from: 1, to: Infinity }, Date.now() + doorMs);
  say(`files     ${String(count).padStart(7)} inputs`);
}

async function main(): Promise<number> {
  const text = { type: 'string' } as const;
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: { time: text, seed: text, number: text, members: text, help: { type: 'boolean' } },
  });
  if (values.help === true) {
    say(usage);
    return 0;
  }
  const ms = msOf(values.time ?? '60s');
  const choice = {
    members: values.members === undefined ? null : Number(values.members),
    seed: values.seed ?? String(Math.floor(Date.now() / 1000)),
  };
  const { seed } = choice;
  const words: readonly string[] = [...doorNames, 'files', 'kill'];
  const paths = positionals.filter((name) => !words.includes(name));
  const isAll = positionals.length === 0;
  const names = doorNames.filter((name) => isAll || positionals.includes(name));
  const hasFiles = isAll || positionals.includes('files');
  if (positionals.includes('kill')) {
    const { faults, succeeded } = await survives(killed, ms / 1000);
    say(
      `kill      ${faults} members killed, ${succeeded} operations, all of them linearizable, nothing lost`,
    );
  } else if (paths.length > 0) await again(paths, choice);
  else if (values.number !== undefined) {
    const number = Number(values.number);
    if (names.length > 0)
      await replay(
        (target) => names.map((door) => attackOf(door, seed, number, target)),
        membersFor(names, choice),
      );
    if (hasFiles) await readFiles(seed, { from: number, to: number }, Infinity);
  } else await fuzz(names, hasFiles, choice, ms);
  const missing = unjudged === 0 ? '' : `; ${unjudged} rounds were not judged: the machine is too busy`;
  say(`${told.size === 0 ? 'nothing found' : `${told.size} kinds of failures`}${missing}`);
  return told.size === 0 && unjudged === 0 ? 0 : 1;
}

process.exitCode = await main();
