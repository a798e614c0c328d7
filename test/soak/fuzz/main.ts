/**
 * `npm run suite -- fuzz` attacks the built program's servers and file readers with inputs generated from a seed.
 *
 * Each round starts a cluster or a reader process, splits the time between entry points and ends with final
 * checks. After a failure, it retries the suspect inputs one by one on a new cluster and saves the culprit to
 * runs/fuzz. `npm run test:full` replays the past failures in test/soak/fuzz/corpus.
 *
 * Inputs are deterministic: `--seed 7 --number N` runs only input N of that seed.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { extname, join } from 'node:path';
import { parseArgs } from 'node:util';
import { RandomStream } from '../../../sim/world/random.ts';
import { killed, survives } from '../../core/serve/chaos.ts';
import { type ClusterIds, type EntryPoint, entryPoints } from './entry_points.ts';
import { anyFile, type FileKind, ReaderProcess, readers, Samples } from './files.ts';
import { type Attack, type Failure, Target } from './target.ts';

const usage = `usage: npm run suite -- fuzz [-- TARGETS... | FILES...] [--time T] [--seed N] [--number N] [--members N]

Attacks members of the built program and checks that a normal client gets timely responses, memory is bounded and no data is lost.
TARGETS: ${Object.keys(entryPoints).join(', ')}, files (default: all of these); kill (kill -9 on three members under load).
FILES are inputs that an earlier run wrote: they are replayed in order.

  --time T     such as 90s or 10m, for all targets together (default 60s)
  --seed N     the random seed (default: from the clock)
  --number N   run only the input with this number
  --members N  members of the cluster (default 1, and 3 for peers)

exit codes: 0 nothing found, 1 a failure, 2 a usage error, 3 an inconclusive round`;

type EntryPointName = keyof typeof entryPoints;
const entryPointNames = Object.keys(entryPoints) as readonly EntryPointName[];
const found = 'runs/fuzz';
/** The number of concurrent connections. */
const width = 16;
/** The number of suspect inputs to retry after a failure. */
const suspectsMax = 64;
/** The maximum length of a round, which attacks one cluster and ends with the final checks. */
const roundMsMax = 5 * 60 * 1000;

interface FuzzOptions {
  /** The number of members in the target cluster, or null to use each entry point's default. */
  readonly members: number | null;
  readonly seed: string;
}

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

/** The number of rounds that were inconclusive, usually because the machine was too busy. */
let inconclusiveRounds = 0;

/** The failures reported so far. Messages that differ only in numbers count as the same failure. */
const reported = new Set<string>();

function isNew(what: string): boolean {
  const pattern = what.replace(/\d+/g, '').slice(0, 400);
  const isFirst = !reported.has(pattern);
  reported.add(pattern);
  return isFirst;
}

function keep(entryPoint: string, seed: string, number: number, ending: string, bytes: Buffer): void {
  mkdirSync(found, { recursive: true });
  const path = join(found, `${seed}-${number}.${ending}`);
  writeFileSync(path, bytes);
  print(
    `  ${path}    reproduce: npm run suite -- fuzz ${path}    or: npm run suite -- fuzz ${entryPoint} --seed ${seed} --number ${number}`,
  );
}

// --- members

function attackOf(entryPoint: EntryPointName, seed: string, number: number, target: Target): Attack {
  const { port, waitMsMax, input }: EntryPoint = entryPoints[entryPoint];
  const bytes = input(new RandomStream(`${seed}/${entryPoint}/${number}`), target.ids);
  return { entryPoint, number, port, waitMsMax, bytes };
}

function membersFor(names: readonly EntryPointName[], { members }: Pick<FuzzOptions, 'members'>): number {
  return members ?? Math.max(1, ...names.map((name) => entryPoints[name].members));
}

const endingOf = (path: string): string => extname(path).slice(1);

/** An input file's extension names its entry point. */
function entryPointOf(path: string): EntryPointName {
  const extension = endingOf(path);
  if (Object.hasOwn(entryPoints, extension)) return extension as EntryPointName;
  throw new TypeError(`${path}: expected an entry point or an input file, such as 7-123.frames`);
}

/** Loads a saved input, rewriting its peer headers for the current cluster. */
function attackIn(path: string, { cluster, members }: ClusterIds): Attack {
  const entryPoint = entryPointOf(path);
  const { port, waitMsMax }: EntryPoint = entryPoints[entryPoint];
  const text = readFileSync(path, 'latin1')
    .replace(/(X-Etcd-Cluster-ID): [0-9a-f]+/, `$1: ${cluster}`)
    .replace(/(X-Raft-To): [0-9a-f]+/, `$1: ${members[0]}`);
  return { entryPoint, number: 0, port, waitMsMax, bytes: Buffer.from(text, 'latin1') };
}

/** Sends attacks concurrently until `next` returns null. Returns how many were sent. */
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

/**
 * Runs one round: starts a cluster and attacks it for `ms`. `begun` holds the number of the last input sent
 * to each entry point, so that the next round continues from there.
 */
async function round(
  names: readonly EntryPointName[],
  choice: FuzzOptions,
  begun: Record<string, number>,
  ms: number,
): Promise<void> {
  const { seed } = choice;
  const target = await Target.begin(membersFor(names, choice));
  for (const entryPoint of names) {
    if (target.isBroken) break;
    const untilMs = Date.now() + ms / names.length;
    const count = await attackAll(target, () => {
      if (Date.now() > untilMs) return null;
      const number = (begun[entryPoint] = (begun[entryPoint] ?? 0) + 1);
      return attackOf(entryPoint, seed, number, target);
    });
    print(`${entryPoint.padEnd(9)} ${String(count).padStart(7)} inputs, up to number ${begun[entryPoint]}`);
  }
  print(`          ${await target.end()}`);
  if (target.spent !== null && target.failures.length === 0) inconclusiveRounds++;
  for (const failure of target.failures) if (isNew(failure.what)) await report(failure, choice);
}

/** Retries the suspects one at a time on a new cluster, and saves the first that reproduces the failure. */
async function report({ what, suspects }: Failure, choice: FuzzOptions): Promise<void> {
  const { seed } = choice;
  print(`FAILED  ${what}`);
  const last = suspects.slice(-suspectsMax);
  const names = last.map(({ entryPoint }) => entryPoint as EntryPointName);
  const target = await Target.begin(membersFor(names, choice));
  const culprit = await firstToBreak(target, last);
  await target.end();
  if (culprit !== null)
    return keep(culprit.entryPoint, seed, culprit.number, culprit.entryPoint, culprit.bytes);
  const [first, latest] = [last[0], last.at(-1)];
  if (first === undefined || latest === undefined)
    return print(`  no single input of seed ${seed} is a suspect`);
  const numbers = `${first.entryPoint} ${first.number} to ${latest.entryPoint} ${latest.number} of seed ${seed}`;
  print(`  not reproduced by replaying the suspect inputs one at a time: ${numbers}`);
}

async function firstToBreak(target: Target, attacks: readonly Attack[]): Promise<Attack | null> {
  for (const attack of attacks) {
    await target.attack(attack);
    await target.settled();
    if (target.isBroken) return attack;
  }
  return null;
}

/** Runs only these attacks, then the final checks. */
async function replay(attacksFor: (target: Target) => readonly Attack[], members: number): Promise<void> {
  const target = await Target.begin(members);
  await firstToBreak(target, attacksFor(target));
  print(`          ${await target.end()}`);
  if (target.spent !== null && target.failures.length === 0) inconclusiveRounds++;
  for (const { what } of target.failures) if (isNew(what)) print(`FAILED  ${what}`);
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
    const wrong = await reader.check(kind, bytes, 'one');
    if (wrong === null || !isNew(wrong)) continue;
    print(`FAILED  ${wrong}`);
    keep('files', seed, number, kind, bytes);
  }
  reader.end();
  samples.remove();
  return number - 1;
}

async function replayReaderFiles(paths: readonly string[]): Promise<void> {
  const samples = new Samples();
  const reader = new ReaderProcess(samples);
  for (const path of paths) {
    const wrong = await reader.check(endingOf(path) as FileKind, readFileSync(path), 'all');
    if (wrong !== null && isNew(wrong)) print(`FAILED  ${path}: ${wrong}`);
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

/** Replays saved inputs at their entry points. */
async function replayFiles(paths: readonly string[], choice: FuzzOptions): Promise<void> {
  const isRead = (path: string): boolean => Object.hasOwn(readers, endingOf(path));
  const [read, attacks] = [paths.filter(isRead), paths.filter((path) => !isRead(path))];
  const members = membersFor(attacks.map(entryPointOf), choice);
  if (attacks.length > 0) await replay(({ ids }) => attacks.map((path) => attackIn(path, ids)), members);
  if (read.length > 0) await replayReaderFiles(read);
}

/** Splits the time between single members, three-member clusters and file readers. */
async function fuzz(
  names: readonly EntryPointName[],
  hasFiles: boolean,
  choice: FuzzOptions,
  ms: number,
): Promise<void> {
  print(`seed ${choice.seed}`);
  const entryPointMs = ms / (names.length + (hasFiles ? 1 : 0));
  const rounds = Math.ceil(ms / roundMsMax);
  const begun: Record<string, number> = {};
  for (let left = rounds; left > 0; left--) {
    // The `large` inputs read a large store, so they get their own cluster. The other inputs would delete its
    // keys, compact its history and raise alarms.
    const shared = [1, 3].map((members) =>
      names.filter((name) => name !== 'large' && entryPoints[name].members === members),
    );
    for (const some of [...shared, names.filter((name) => name === 'large')]) {
      if (some.length > 0) await round(some, choice, begun, (entryPointMs * some.length) / rounds);
    }
  }
  if (!hasFiles) return;
  const count = await readFiles(choice.seed, { from: 1, to: Infinity }, Date.now() + entryPointMs);
  print(`files     ${String(count).padStart(7)} inputs`);
}

async function main(): Promise<number> {
  const text = { type: 'string' } as const;
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: { time: text, seed: text, number: text, members: text, help: { type: 'boolean' } },
  });
  if (values.help === true) {
    print(usage);
    return 0;
  }
  const ms = msOf(values.time ?? '60s');
  const choice = {
    members: values.members === undefined ? null : Number(values.members),
    seed: values.seed ?? String(Math.floor(Date.now() / 1000)),
  };
  const { seed } = choice;
  const known: readonly string[] = [...entryPointNames, 'files', 'kill'];
  const paths = positionals.filter((name) => !known.includes(name));
  const isAll = positionals.length === 0;
  const names = entryPointNames.filter((name) => isAll || positionals.includes(name));
  const hasFiles = isAll || positionals.includes('files');
  if (positionals.includes('kill')) {
    const endMs = Date.now() + ms;
    const { faults, succeeded } = await survives(killed, (soFar) => soFar.faults > 0 && Date.now() > endMs);
    print(
      `kill      ${faults} members killed, ${succeeded} operations, all of them linearizable, nothing lost`,
    );
  } else if (paths.length > 0) await replayFiles(paths, choice);
  else if (values.number !== undefined) {
    const number = Number(values.number);
    if (names.length > 0)
      await replay(
        (target) => names.map((entryPoint) => attackOf(entryPoint, seed, number, target)),
        membersFor(names, choice),
      );
    if (hasFiles) await readFiles(seed, { from: number, to: number }, Infinity);
  } else await fuzz(names, hasFiles, choice, ms);
  const missing =
    inconclusiveRounds === 0
      ? ''
      : `; ${inconclusiveRounds} rounds were inconclusive: the machine is too busy`;
  print(`${reported.size === 0 ? 'nothing found' : `${reported.size} kinds of failures`}${missing}`);
  if (reported.size > 0) return 1;
  return inconclusiveRounds === 0 ? 0 : 3;
}

process.exitCode = await main();
