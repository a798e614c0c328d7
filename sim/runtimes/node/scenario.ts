/** What a person says of Node programs: which run where, what goes wrong, and what must hold. Nothing here needs Node. */
import { type Story, usualDisk } from '../../faults/story.ts';
import type { Script } from '../../world/script.ts';

export interface Programs {
  /** Names its runs' folders (default: its file's name). */
  readonly name?: string;
  /** A cluster at `etcd:2379`; its members are `n1`, `n2`, ... Programs start when it has a leader, after a second or two. */
  readonly etcd?: { readonly members: number };
  /** Redis on `redis-1` (the first primary), `redis-2`, ...: port 6379, and sentinels of `mymaster` on 26379. */
  readonly redis?: { readonly members: number };
  /** By their host names; they start in this order. */
  readonly machines: Readonly<Record<string, ProgramMachine>>;
  /** Virtual time until all faults end (default 20,000). */
  readonly durationMs?: number;
  /** Virtual time from then until the check (default 10,000). */
  readonly settleMs?: number;
  /** What goes wrong, from when the programs have started (default: `anyFaults`). */
  readonly story?: (story: ProgramStory) => Script;
  /** Asked at the end of each run. It may also throw, as `expect` does. */
  readonly check?: (outcome: Outcome) => Finding | readonly Finding[];
  /** `host` or `host:port` that programs may call in vain. Any other address at which nobody ever answers makes the run red. */
  readonly absent?: readonly string[];
}

export interface ProgramMachine {
  /** Its first module, from the folder of the test or from the working directory: TypeScript or JavaScript, ESM or CommonJS. */
  readonly program: string;
  /** With more than one they are `NAME-1`, `NAME-2`, ..., and `NAME` means any of them (default 1). */
  readonly count?: number;
  /** All of `process.env`, beside HOSTNAME and HOME. */
  readonly env?: Readonly<Record<string, string>>;
  readonly args?: readonly string[];
  /** What its disk holds at first, by absolute paths. */
  readonly files?: Readonly<Record<string, string>>;
  /** When a process that ended by itself is started again, a second later (default `on-failure`). */
  readonly restart?: 'on-failure' | 'always' | 'never';
  /** Without it a run is red if the program throws what nobody catches, or exits with an error without any fault. */
  readonly mayFail?: boolean;
}

/** The verbs of any story (docs/FAULTS.md), which take numbers. `members` and `leader()` are etcd's; `isolate` cuts off from all machines. */
export interface ProgramStory extends Story {
  /** The number of `worker-2`, `redis-1` or `n3`. */
  machine(name: string): number;
  /** Those of `worker` or `etcd`; without a name, all. */
  machines(name?: string): number[];
}

/** A line that a program wrote, with the fields of the object that it logged, or of the line's JSON. */
export interface Note {
  readonly machine: string;
  /** On the world's true clock. */
  readonly atMs: number;
  readonly text: string;
  // oxlint-disable-next-line typescript/no-explicit-any
  readonly [field: string]: any;
}

export interface Outcome {
  /** Lines that begin with these words, or whose JSON has them as `msg`, `message` or `event`; without words, all. In order of time. */
  readonly notes: (topic?: string) => Note[];
  /** What etcd holds in the end. */
  readonly keys: (prefix?: string) => Record<string, string>;
  /** What a machine's file holds in the end; null if there is none. */
  readonly file: (machine: string, path: string) => string | null;
  /** Processes that ended by themselves or by a signal. */
  readonly exits: readonly { readonly machine: string; readonly atMs: number; readonly code: number }[];
}

/** Wrong: `false`, a sentence, or a sentence with the value that it is about, whose notes are then shown. */
export type Finding =
  void | null | boolean | string | { readonly sentence: string; readonly about?: unknown };

/** A mistake in what was said of programs, or in a program, that leaves no run. */
export class ProgramsError extends Error {
  override readonly name = 'ProgramsError';
}

/** How the warning ends that a call leaves which no seed can decide. */
export const leakWords = "may draw OpenSSL's own random numbers, which no seed decides";

/** For `export default programs({ ... })` in a file that `detcd run` takes: gives it its types. */
export function programs(given: Programs): Programs {
  return given;
}

export function isPrograms(value: unknown): value is Programs {
  return typeof value === 'object' && value !== null && 'machines' in value;
}

/** Throws if a value comes twice, as `expect` would: so it counts whether or not a check returns it. */
export function unique(values: readonly unknown[]): void {
  const seen = new Set<string>();
  for (const about of values) {
    if (about === undefined) throw new Error('unique was given undefined: do the notes have that field?');
    if (
      typeof about === 'object' &&
      about !== null &&
      'atMs' in about &&
      'machine' in about &&
      'text' in about
    )
      throw new Error('unique was given whole notes, which all differ: give it one field of each');
    const text = JSON.stringify(about);
    const sentence = `${text} came twice`;
    if (seen.has(text)) throw Object.assign(new Error(sentence), { finding: { sentence, about } });
    seen.add(text);
  }
}

/** Each seed has its own choice of kinds. One or two troubles are under way at a time, and each is undone. */
export function* anyFaults(story: ProgramStory): Script {
  const { random } = story;
  const kinds = random.shuffle(troubles).slice(0, random.between(1, troubles.length));
  const programmed = story.others(...story.members);
  const victim = (): number =>
    (random.chance(1, 6) && story.leader()) ||
    random.pick(random.chance(2, 3) ? programmed : story.machines());
  yield* story.sleep(500);
  for (;;) {
    yield* story.sleepBetween(50, 1000);
    const ends = [...new Set([victim(), victim()])].map((machine) => random.pick(kinds)(story, machine));
    yield* story.sleepBetween(100, random.pick([1000, 4000, 8000]));
    for (const end of ends) end();
  }
}

/** Begins, and returns its end. */
const troubles: readonly ((story: ProgramStory, machine: number) => () => unknown)[] = [
  function powerLoss(story, machine) {
    story.crash(machine);
    return () => story.restart(machine);
  },
  function kill(story, machine) {
    story.crash(machine, 'keep');
    return () => story.restart(machine);
  },
  function pause(story, machine) {
    story.pause(machine);
    return () => story.resume(machine);
  },
  function isolation(story, machine) {
    story.isolate(machine);
    return () => story.heal();
  },
  function deafness(story, machine) {
    const others = story.others(machine);
    if (others.length > 0)
      story.cutOneWay(story.some(story.random.between(1, others.length), others), [machine]);
    return () => story.heal();
  },
  function badLinks(story) {
    story.links(story.random.pick([{ lossPer10k: 1000 }, { delayMinMs: 20, delayMeanMs: 150 }]));
    return () => story.links({});
  },
  function slowDisk(story, machine) {
    story.slowDisk(machine, { syncMinMs: 50, syncMeanMs: 200 });
    return () => story.slowDisk(machine, usualDisk);
  },
  function fullDisk(story, machine) {
    if (story.members.includes(machine) || story.disk(machine).usedSpaceBytes === 0) return () => undefined;
    story.fillDisk(machine);
    return () => story.diskFaults(machine, {});
  },
  function wrongClock(story, machine) {
    const stepMs = story.random.between(-10_000, 10_000);
    story.clockDrift(machine, story.random.between(-50_000, 50_000));
    story.clockStep(machine, stepMs);
    return () => story.clockStep(machine, -stepMs);
  },
];
