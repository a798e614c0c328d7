/**
 * Node programs as a `System`, for the thread that asks for runs. The world and the programs live in a thread of their own, whose clock, sockets and
 * handlers of errors can be replaced without harm to a test runner. The person's story and check stay here, and are called from there.
 */
import { existsSync, realpathSync } from 'node:fs';
import { Session } from 'node:inspector';
import { basename, dirname, resolve } from 'node:path';
import { inspect, isDeepStrictEqual } from 'node:util';
import { MessageChannel, type Worker } from 'node:worker_threads';
import { clientsMax, durationMsMax, membersMax, nsPerMs } from '../../../core/limits.ts';
import { startThread } from '../../../core/serve/config/package_root.ts';
import { printError } from '../../../core/serve/host/printing.ts';
import type { Scenario } from '../../services/etcd/scenario.ts';
import { checkInterventions } from '../../faults/check.ts';
import type { RunSizes } from '../../faults/fault.ts';
import { Story, StoryError, type StoryHost } from '../../faults/story.ts';
import type { AnyRequest, AnyRun, System } from '../../run/run.ts';
import { decodeRunFile } from '../../trace/codec.ts';
import { RandomStream } from '../../world/random.ts';
import { ScriptRunner, strictly, wakeDelayNs } from '../../world/script.ts';
import { Channel } from './channel.ts';
import { type Loose, placeOf } from './process.ts';
import type { Author, Found, Line, Plan, PlannedMachine } from './run.ts';
import {
  anyFaults,
  type Finding,
  type Note,
  type Outcome,
  type Programs,
  ProgramsError,
  type ProgramStory,
} from './scenario.ts';
import { addressOf } from './tcp.ts';
import type { ProgramThread } from './thread.ts';

/** A scenario that all commands take. `file`: where it was said. Throws ProgramsError that names the field. */
export function hosted(given: Programs, file: string): Scenario {
  checkFields(file, '', given, programsFields);
  const members = given.etcd?.members ?? 0;
  const machines = machinesOf(given, file);
  const name = (given.name ?? basename(file).replace(/\..*/, '')).toLowerCase().replace(/[^a-z0-9]+/g, '-');
  const { durationMs = 20_000, settleMs = 10_000, absent = [] } = given;
  const sentence = `Node programs on ${machines.map((each) => each.name).join(', ')}${members > 0 ? ', beside etcd' : ''}.`;
  const hosts = hostsOf(members, machines, file);
  const open = (request: AnyRequest): AnyRun => {
    const { seed, interventions, source } = request;
    if ((request.members ?? members) !== members || (request.clients ?? machines.length) !== machines.length)
      throw new ProgramsError(
        `${file} says itself how many machines there are: leave out --members and --clients.`,
      );
    const times = { durationMs: request.durationMs ?? durationMs, settleMs };
    return openRun(given, {
      name,
      sentence,
      seed,
      members,
      machines,
      hosts,
      absent,
      interventions,
      source,
      ...times,
    });
  };
  const system: System = { open, run: (request) => open(request).close() };
  return {
    name,
    sentence,
    members,
    clients: machines.length,
    durationMs,
    sometimes: [],
    machines,
    system,
  } as unknown as Scenario;
}

// --- what was said

type Fields = Readonly<Record<string, readonly [expected: string, holds: (value: Loose) => boolean]>>;

const isText = (value: unknown): boolean => typeof value === 'string';
const isRecord = (value: unknown): boolean =>
  typeof value === 'object' && value !== null && !Array.isArray(value);
const whole = (low: number, high: number) =>
  [
    `a whole number from ${low} to ${high}`,
    (value: number) => Number.isInteger(value) && value >= low && value <= high,
  ] as const;
const texts = ['a list of texts', (value: Loose) => Array.isArray(value) && value.every(isText)] as const;
const namedTexts = [
  'an object of texts',
  (value: Loose) => isRecord(value) && Object.values(value).every(isText),
] as const;
const cluster = [
  `{ members: 1 to ${membersMax} }`,
  (value: Loose) => whole(1, membersMax)[1](value?.members),
] as const;
const plain = (expected: string) =>
  [
    expected,
    (value: Loose) => typeof value === 'function' && !String(value[Symbol.toStringTag]).startsWith('Async'),
  ] as const;

const programsFields: Fields = {
  machines: [
    'an object of machines by their names',
    (value) => isRecord(value) && Object.keys(value).length > 0,
  ],
  name: ['a text', isText],
  etcd: cluster,
  redis: cluster,
  durationMs: whole(1, durationMsMax),
  settleMs: whole(0, durationMsMax),
  story: plain('a function* that waits by yield*'),
  check: [
    'a plain function, neither async nor function*',
    (value) => typeof value === 'function' && value[Symbol.toStringTag] === undefined,
  ],
  absent: texts,
};

const machineFields: Fields = {
  program: ['the path of a file', isText],
  count: whole(1, clientsMax),
  env: namedTexts,
  args: texts,
  files: namedTexts,
  restart: [
    "'on-failure', 'always' or 'never'",
    (value) => ['on-failure', 'always', 'never'].includes(value),
  ],
  mayFail: ['true or false', (value) => typeof value === 'boolean'],
};

/** They stand beside the others where a test says all in one. */
const testOptions = new Set(['seeds', 'from', 'timeoutMs', 'shrinkMs', 'finds', 'file']);

/** The first of the fields must be there. */
function checkFields(file: string, prefix: string, given: Loose, fields: Fields): void {
  const names = Object.keys(fields);
  for (const [name, [expected, holds]] of Object.entries(fields)) {
    if ((given?.[name] !== undefined || name === names[0]) && !holds(given?.[name]))
      throw new ProgramsError(
        `${file}: expected \`${prefix}${name}\` to be ${expected}, found ${inspect(given?.[name])}.`,
      );
  }
  const unknown = Object.keys(given).find((name) => !names.includes(name) && !testOptions.has(prefix + name));
  if (unknown !== undefined)
    throw new ProgramsError(`${file}: there is no \`${prefix}${unknown}\`; there are ${names.join(', ')}.`);
}

function machinesOf({ machines, redis }: Programs, file: string): PlannedMachine[] {
  const groups = Object.entries(machines).map(([group, machine]) => {
    checkFields(file, `machines.${group}.`, machine, machineFields);
    const places = [...new Set([resolve(dirname(file), machine.program), resolve(machine.program)])];
    const program = places.find((place) => existsSync(place));
    if (program === undefined)
      throw new ProgramsError(
        `${file}: \`machines.${group}.program\`: there is no ${places.join(', nor ')}.`,
      );
    return { ...machine, group, program: realpathSync(program), isBuiltIn: false };
  });
  if (redis !== undefined)
    groups.unshift({ group: 'redis', program: 'redis', count: redis.members, isBuiltIn: true });
  const all = groups.flatMap(({ count = 1, ...machine }) =>
    Array.from({ length: count }, (_, at) => ({
      ...machine,
      index: at + 1,
      name: count === 1 ? machine.group : `${machine.group}-${at + 1}`,
    })),
  );
  if (all.length > clientsMax)
    throw new ProgramsError(`${file}: expected at most ${clientsMax} machines, found ${all.length}.`);
  return all;
}

function hostsOf(members: number, machines: readonly PlannedMachine[], file: string): Map<string, number[]> {
  const hosts = new Map<string, number[]>();
  const etcd = Array.from({ length: members }, (_, at) => ({
    group: 'etcd',
    index: at + 1,
    name: `n${at + 1}`,
  }));
  for (const [at, { group, index, name }] of [...etcd, ...machines].entries()) {
    for (const each of new Set([name, group, `${group}-${index}`, addressOf(at + 1)])) {
      const known = hosts.get(each.toLowerCase()) ?? [];
      if (known.length > 0 && (each !== group || index === 1))
        throw new ProgramsError(`${file}: two machines are called ${each}.`);
      hosts.set(each.toLowerCase(), [...known, at + 1]);
    }
  }
  return hosts;
}

// --- the thread

/** Real time that one turn may take. */
const turnMsMax = 10_000;
/** The same for starting the thread, and for bundling. */
const preparingMsMax = 120_000;

class Thread {
  readonly channel: Channel<ProgramThread>;
  /** Of the run that it has. */
  plan: Plan | null = null;
  isEnded = false;
  patienceMs = preparingMsMax;
  private readonly worker: Worker;
  private session: Session | null = null;

  constructor() {
    const { port1, port2 } = new MessageChannel();
    const shared = new Int32Array(new SharedArrayBuffer(8));
    this.worker = startThread('program', {
      workerData: { port: port2, shared },
      transferList: [port2],
      execArgv: [],
      // Calls under way outlive a small nursery.
      resourceLimits: { maxYoungGenerationSizeMb: 192 },
    });
    // Who waits for it hears no event, and takes its end for silence.
    this.worker.on('error', () => undefined).unref();
    this.channel = new Channel({ port: port1, shared }, (ms) => this.onSilence(ms));
  }

  /** A thread in a loop hears nothing but the inspector. Only the main thread has that for others; elsewhere the line stays unknown. */
  private onSilence(ms: number): void {
    if (ms > this.patienceMs + 1000)
      throw Object.assign(new Error('a program is out of memory, or'), { name: 'Stuck' });
    if (ms < this.patienceMs || this.session !== null) return;
    const session = (this.session = new Session());
    const message = JSON.stringify({
      id: 1,
      method: 'Runtime.evaluate',
      params: { expression: '__detcdIsStuck()' },
    });
    session.connect();
    session.on('NodeWorker.attachedToWorker', ({ params: { sessionId, workerInfo } }) => {
      // Its `workerId` counts the threads that this session has met; only the title has the thread's own number.
      if (workerInfo.title.startsWith(`[worker ${this.worker.threadId}]`))
        session.post('NodeWorker.sendMessageToWorker', { sessionId, message });
    });
    session.post('NodeWorker.enable', { waitForDebuggerOnStart: false });
  }

  /** What the thread throws, as this one knows it. */
  ask<Result>(work: (thread: ProgramThread) => Result): Result {
    try {
      return work(this.channel.other);
    } catch (error) {
      const { name, message } = error as Error;
      if (name === 'ProgramsError') throw new ProgramsError(message);
      if (name !== 'Stuck') throw error;
      this.isEnded = true;
      this.session?.disconnect();
      // Ended within the inspector's call, it would lose only that call, and loop on.
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1000);
      void this.worker.terminate();
      throw new ProgramsError(
        `${message} has not yielded for ${this.patienceMs / 1000} s. Virtual time passes only while a program waits for a timer, a socket or a file.`,
      );
    }
  }
}

let shared: Thread | null = null;

function openRun(given: Programs, plan: Plan): AnyRun {
  const sizes = { machines: plan.members, clients: plan.machines.length, clientsAreMachines: true };
  if (plan.interventions !== undefined) checkInterventions(plan.interventions, sizes);
  const thread = (shared = shared === null || shared.isEnded ? new Thread() : shared);
  const port = process.env['DETCD_INSPECT'];
  thread.patienceMs = port === undefined ? preparingMsMax : Infinity;
  thread.ask((there) => {
    for (const { program, isBuiltIn } of plan.machines) if (!isBuiltIn) there.compile(program);
    if (port !== undefined && thread.plan === null) awaitDebugger(there, port);
    thread.channel.served = authorOf(given, plan, sizes, there);
    there.open(plan);
  });
  if (port === undefined) thread.patienceMs = turnMsMax;
  thread.plan = plan;
  const ask: Thread['ask'] = (work) => {
    if (thread.plan !== plan) throw new Error('only one run of Node programs can be open at a time');
    return thread.ask(work);
  };
  const soFar = () => decodeRunFile(ask((there) => there.soFar()));
  return {
    history: { shareWith: () => undefined },
    disks: [],
    get trace() {
      return soFar().trace;
    },
    get interventions() {
      return soFar().info.interventions;
    },
    get nowNs() {
      return ask((there) => there.times()).nowNs;
    },
    get nextNs() {
      return ask((there) => there.times()).nextNs;
    },
    soFar: () => soFar().info,
    runUntil: (atNs) => ask((there) => there.runUntil(atNs)),
    close: () => decodeRunFile(ask((there) => there.close())),
    stopNemesis: () => ask((there) => there.stopNemesis()),
    scheduleInterventions: (list) => ask((there) => there.scheduleInterventions(list)),
  };
}

function awaitDebugger(there: ProgramThread, port: string): void {
  const url = /^\d+$/.test(port) && Number(port) < 65_536 ? there.openInspector(Number(port)) : undefined;
  if (url === undefined)
    throw new ProgramsError(`DETCD_INSPECT: expected a free port such as 9229, got "${port}".`);
  printError('Waiting for a debugger: attach your editor, or open chrome://inspect.\n');
  there.waitForDebugger();
}

// --- the story and the check

/** A story among machines that have names. */
class NamedStory extends Story implements ProgramStory {
  private readonly plan: Plan;

  constructor(there: ProgramThread, sizes: RunSizes, plan: Plan) {
    const disk: StoryHost['disk'] = (machine) => {
      const { isDirty, files, ...rest } = there.disk(machine);
      return { ...rest, hasUnsynced: () => isDirty, durableFiles: () => files };
    };
    const values = ['members', 'spares', 'clientCount', 'failpointSites'];
    const member = (name: string): unknown =>
      values.includes(name) ? there.story(name) : (...args: unknown[]) => there.story(name, ...args);
    const host = new Proxy({} as StoryHost, {
      get: (_, name: string) => (name === 'disk' ? disk : member(name)),
    });
    super(host, sizes, new RandomStream(`programs/${plan.seed}/nemesis`));
    this.plan = plan;
  }

  machines(name?: string): number[] {
    const { hosts, members, machines } = this.plan;
    if (name === undefined) return Array.from({ length: members + machines.length }, (_, at) => at + 1);
    const found = hosts.get(name.toLowerCase());
    if (found !== undefined) return [...found];
    throw new StoryError(
      `there is no machine ${name}; there are ${machines.map((each) => each.name).join(', ')}`,
    );
  }

  machine(name: string): number {
    const [first = 0, ...others] = this.machines(name);
    if (others.length > 0)
      throw new StoryError(`${name} is ${others.length + 1} machines: name one, such as ${name}-1`);
    return first;
  }

  override others(...machines: readonly number[]): number[] {
    return this.machines().filter((each) => !machines.includes(each));
  }

  override isolate(machine: number): void {
    if (this.machines().length > 1) super.isolate(machine);
  }
}

function authorOf(
  { story: script = anyFaults, check }: Programs,
  plan: Plan,
  sizes: RunSizes,
  there: ProgramThread,
): Author {
  const story = new NamedStory(there, sizes, plan);
  const runner = new ScriptRunner(strictly(story, script));
  return {
    wake(nowNs) {
      try {
        const wait = runner.wake(nowNs);
        return wait === null ? null : wakeDelayNs(wait);
      } catch (error) {
        throw new ProgramsError(`the story${placeOf(error as Error)}: ${(error as Error).message}`);
      }
    },
    check(lines, exits) {
      if (check === undefined) return null;
      const keys = (prefix = '') =>
        Object.fromEntries(there.keys().filter(([key]) => key.startsWith(prefix)));
      return checked(check, lines, {
        exits,
        keys,
        file: (machine, path) => there.file(story.machine(machine), path),
      });
    },
  };
}

function noteOf({ machine, atNs, text, fields = text.slice(Math.max(0, text.indexOf('{'))) }: Line): Note {
  const note = { machine, atMs: atNs / nsPerMs, text };
  try {
    return fields.startsWith('{') ? { ...note, ...JSON.parse(fields) } : note;
  } catch {
    return note;
  }
}

const evidenceMax = 6;

function checked(
  check: NonNullable<Programs['check']>,
  lines: readonly Line[],
  rest: Omit<Outcome, 'notes'>,
): ReturnType<Author['check']> {
  const all = lines.map((line) => ({ line, note: noteOf(line) }));
  const asked = new Map<string, typeof all>();
  const notes = (topic = ''): Note[] => {
    const begins = (text: unknown): boolean =>
      typeof text === 'string' && text.startsWith(topic) && !/[\w-]/.test(text.charAt(topic.length));
    const found = all.filter(
      ({ line, note }) =>
        topic === '' || [line.text, note['msg'], note['message'], note['event']].some(begins),
    );
    asked.set(topic, found);
    return found.map(({ note }) => note);
  };
  let findings: readonly Finding[];
  try {
    findings = ([check({ ...rest, notes })] as Loose[]).flat(Infinity);
  } catch (error) {
    findings = [
      (error as Loose)?.finding ??
        (error instanceof Error ? `${error.message}${placeOf(error)}` : inspect(error)),
    ];
  }
  const found = findings.flatMap((finding): Found[] => {
    if (finding instanceof Promise)
      return [{ sentence: 'it returned a Promise: a check has nothing to wait for', evidence: [] }];
    if (finding === false || typeof finding === 'number' || finding instanceof Error)
      return [{ sentence: `it returned ${String(finding)}`, evidence: [] }];
    if (typeof finding === 'string') return [{ sentence: finding, evidence: [] }];
    // `expect` returns an object of its own when all is well.
    if (
      typeof finding !== 'object' ||
      finding === null ||
      Object.getPrototypeOf(finding) !== Object.prototype
    )
      return [];
    const { sentence = `it returned ${inspect(finding)}`, about } = finding as Partial<typeof finding>;
    const isAbout = ({ note }: { note: Note }): boolean =>
      note === about || Object.values(note).some((each) => isDeepStrictEqual(each, about));
    const evidence = [...asked.values()].findLast((each) => each.some(isAbout))?.filter(isAbout) ?? [];
    return [{ sentence, evidence: evidence.slice(0, evidenceMax).map(({ line }) => line) }];
  });
  return {
    found,
    detail: [...asked].map(([topic, { length }]) => `${length} ${topic || 'lines'}`).join(', '),
  };
}
