/**
 * The port for systems of your own: a program that runs on several machines, and clients that ask it. This is all of it.
 *
 *     program     a function. It is called when a machine starts, is given the machine, and returns what it does with messages and requests
 *     workload    a script. Each client runs one, on a machine of its own
 *     model       what one object would answer that does everything at once: the clients' answers are held against it
 *
 * Everything is synchronous: a callback does what it has to do and returns. What takes time (a message, a timer, a sync) calls back later. When
 * a machine loses power its program is gone, with all that was only in memory, and so are its timers and unfinished syncs; what was synced to
 * its disk is there at the next start. Nothing but the machine may be used for time, chance and files, or two runs of a seed would differ.
 */
import type { Model } from '../../checkers/linearizability/model.ts';
import type { AnyScenario } from '../../run/scenario.ts';
import type { RandomStream } from '../../world/random.ts';
import type { Script } from '../../world/script.ts';

/** Numbers, texts, lists, plain objects, maps, sets and bytes: it is copied on its way, as if it had gone over a wire. */
export type Data = unknown;

/** What runs on one machine from one start to its end. */
export interface Program {
  /** Another machine has sent something. It may come late, twice, in another order, or never. */
  onMessage?(message: Data, from: number): void;
  /** A client asks for something. `answer` may be called at once, later, or never; from its second call on it does nothing. A model gets undefined as null. */
  onRequest?(request: Data, answer: (response: Data) => void, client: number): void;
}

/** A machine, as its program sees it. */
export interface Machine {
  /** From 1. */
  readonly number: number;
  /** All that run the program, this one among them. */
  readonly members: readonly number[];
  readonly random: RandomStream;
  readonly disk: Files;
  /** Milliseconds on the machine's own clock, which may run fast, slow, or stand still. It never goes back. */
  readonly nowMs: () => number;
  /** The time of day in milliseconds since 1970. It may jump. */
  readonly wallMs: () => number;
  /** Calls back after so many milliseconds on this clock. */
  readonly after: (ms: number, then: () => void) => void;
  readonly send: (to: number, message: Data) => void;
  /** A line of its log. */
  readonly log: (text: string) => void;
  /** What the timeline shows of it from now on. */
  readonly show: (state: Shown) => void;
}

export interface Shown {
  /** `leader` is whoever serves writes: a nemesis finds it by that. */
  readonly role: 'follower' | 'candidate' | 'leader' | 'learner';
  /** A number that grows with each change of who leads: a term, an epoch, a view. */
  readonly epoch?: number;
  /** Whom it follows; 0: nobody it knows of. */
  readonly leader?: number;
  /** Anything else, such as `3 keys locked`: a line on its lane whenever it changes. */
  readonly words?: string;
}

/**
 * The machine's files. What is written can be read at once, and survives a loss of power only once a sync has called back. Syncs can fail: then it
 * is not known what the disk holds, and a careful program serves nothing more.
 */
export interface Files {
  /** All of a file; null if there is none. */
  readonly read: (path: string) => Uint8Array | null;
  /** The same as text (UTF-8). */
  readonly readText: (path: string) => string | null;
  /** Replaces all of it. A crash may leave any part: write beside it, sync, and `rename` where it has to be all or nothing. */
  readonly write: (path: string, content: Uint8Array | string) => void;
  readonly append: (path: string, content: Uint8Array | string) => void;
  readonly rename: (from: string, to: string) => void;
  readonly remove: (path: string) => void;
  readonly list: () => readonly string[];
  /** Makes a file, its name included, durable. `error` is null, or why it could not. */
  readonly sync: (path: string, then: (error: string | null) => void) => void;
}

/** A client, as its script sees it: `const answer = yield* client.ask(1, { get: 'x' })`. */
export interface Client {
  /** From 1. */
  readonly number: number;
  readonly members: readonly number[];
  readonly random: RandomStream;
  /** The load has ended, and the script is to come to its own end (only with `windDownMs`). */
  readonly over: boolean;
  /**
   * Asks a member, and waits for the answer. Request and answer are an operation of the history that the system's `model` judges, unless
   * `judged` is false: questions such as "who leads?" are nobody's operation.
   */
  readonly ask: (member: number, request: Data, options?: AskOptions) => Script<Answer>;
  readonly sleep: (ms: number) => Script;
  /** Writes down what the scenario's own checks are to know. `data` is plain. */
  readonly note: (topic: string, data: Data) => void;
}

export interface AskOptions {
  /** In ms (default 1000). Then the outcome is unknown. */
  readonly timeoutMs?: number;
  readonly judged?: boolean;
}

/** `refused`: nothing listened there, so it certainly had no effect. `unknown`: no answer came in time; it may have happened, or still may. */
export type Answer =
  | { readonly status: 'ok'; readonly answer: Data }
  | { readonly status: 'refused' }
  | { readonly status: 'unknown' };

/** What a member answers that certainly did nothing: `answer(refused)`. */
export const refused: unique symbol = Symbol.for('detcd: refused');

/** A program did what no program may; the message says what. */
export class ProgramError extends Error {
  override readonly name = 'ProgramError';
}

/** What somebody looks at who judges all machines at once. */
export interface Look {
  readonly number: number;
  readonly isUp: boolean;
  readonly program: Program | null;
  readonly shown: Shown;
}

/** A model's states are its own affair; its inputs are the clients' requests, its outputs the members' answers. */
// oxlint-disable-next-line typescript/no-explicit-any
export type SystemModel = Model<any, any, any>;

/** A scenario whose machines run a program of your own. */
export interface SystemScenario extends AnyScenario<Client, SystemFacts> {
  readonly program: (machine: Machine) => Program;
  /** Judges the clients' operations. Without it only the scenario's own checks and invariants do. */
  readonly model?: SystemModel;
  /** `linearizable` (default): in one order that agrees with real time. `sequential`: in one that agrees with each client's own. */
  readonly consistency?: 'linearizable' | 'sequential';
  /** What the timeline tells of a message, beside its `type`. */
  describe?(message: Data): string;
  /** Looked at after every event: a sentence that says what is wrong, or null. */
  readonly invariant?: (machines: readonly Look[]) => string | null;
  /** Asked when all faults have ended and all is quiet: a sentence that says how the machines differ, or null. */
  readonly atEnd?: (machines: readonly Look[]) => string | null;
}

/** What happened in a run, for goals. */
export interface SystemFacts {
  readonly crashes: number;
  readonly lostMessages: number;
  readonly unknownOperations: number;
  /** How often another machine began to lead. */
  readonly leaderChanges: number;
}
