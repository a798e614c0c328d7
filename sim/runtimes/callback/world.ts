/**
 * The world of a system of anybody's: machines that run its program, machines that run its clients' scripts, and the links between them.
 *
 *     client   invoke      requestSend ----+                     +---> responseDeliver   return
 *     member                               +--> requestDeliver, responseSend
 *
 * These are the rows that one question leaves in the trace; a message between members leaves `send` and `deliver`.
 */
import { nsPerMs } from '../../../core/limits.ts';
import type { Operation } from '../../checkers/history/operation.ts';
import { dataText } from '../../checkers/linearizability/model.ts';
import { AnyWorld, ownEvents, WorldEvent } from '../../run/world.ts';
import {
  dropReasons,
  Kind,
  logLevelNames,
  operationKindNames,
  ownMessageTypes,
  statusNames,
} from '../../trace/kinds.ts';
import type { DropReason, LinkParameters } from '../../world/network.ts';
import {
  isSleep,
  isUntil,
  type Script,
  ScriptRunner,
  sleep,
  type Wait,
  wakeDelayNs,
} from '../../world/script.ts';
import { bytesIn, copied, MemberProcess, Process, typeNameOf } from './machine.ts';
import {
  type Answer,
  type AskOptions,
  type Client,
  type Data,
  ProgramError,
  refused,
  type SystemScenario,
} from './port.ts';

export const Ev = {
  ...WorldEvent,
  /** target member, a trace row of the send, b sender, payload the message */
  message: ownEvents,
  /** the same, a second copy */
  messageCopy: ownEvents + 1,
  /** target member, a trace row of the send, b client's endpoint, payload Question */
  request: ownEvents + 2,
  /** target client's endpoint, a trace row of the send, b member, payload Reply */
  response: ownEvents + 3,
} as const;

interface Question {
  readonly operation: number;
  readonly request: Data;
  /** The client's token: it waits for the answer under it. */
  readonly token: number;
  readonly incarnation: number;
}

interface Reply {
  readonly question: Question;
  readonly answer: Answer;
}

/** On its way between two endpoints: `kind` is the event's that its arrival is. */
interface Travelling {
  readonly kind: number;
  readonly from: number;
  readonly to: number;
  readonly sendRow: number;
  readonly payload: Data;
}

/** Something that broke, and its row on the timeline. */
export interface Broken {
  readonly check: string;
  readonly sentence: string;
  readonly lines: readonly string[];
  readonly atNs: number;
  readonly event: number;
}

const reasonOf = (reason: DropReason): number => dropReasons.indexOf(reason);

export class SystemWorld extends AnyWorld {
  readonly scenario: SystemScenario;
  readonly members: readonly number[];
  readonly processes: readonly MemberProcess[];
  readonly clients: readonly ClientProcess[];
  readonly operations: Operation<Data, Data>[] = [];
  readonly broken: Broken[] = [];
  readonly facts = {
    crashes: 0,
    leaderChanges: 0,
    sent: 0,
    delivered: 0,
    dropped: 0,
    operations: { ok: 0, fail: 0, unknown: 0 },
  };
  /** What the program's messages are called, by their numbers in the trace. */
  readonly messageTypes: string[] = [];
  private operationCount = 0;
  private sequence = 0;

  constructor(
    scenario: SystemScenario,
    seed: string,
    members: number,
    clients: number,
    links: LinkParameters,
  ) {
    super(`${scenario.seedPrefix ?? scenario.name}/${seed}`, { machines: members, clients }, links);
    this.scenario = scenario;
    this.members = Array.from({ length: members }, (_, i) => i + 1);
    this.processes = this.members.map((number) => new MemberProcess(this, number));
    this.clients = Array.from({ length: clients }, (_, i) => new ClientProcess(this, i + 1));
  }

  /** Any machine, by its number on the network. */
  process(endpoint: number): MemberProcess | ClientProcess {
    const { machines } = this.sizes;
    return (endpoint <= machines ? this.processes[endpoint - 1] : this.clients[endpoint - machines - 1]) as
      MemberProcess | ClientProcess;
  }

  /** `particulars` are told beside the trace, not in it. */
  breaks(
    check: string,
    sentence: string,
    cause: number,
    particulars = '',
    lines: readonly string[] = [],
  ): void {
    const event = this.say('violation', sentence, cause);
    this.broken.push({ check, sentence: sentence + particulars, lines, atNs: this.scheduler.nowNs, event });
  }

  /** What engines say of an error differs, so only its name comes into the trace. */
  onThrown(machine: number, error: unknown, cause: number): void {
    const { name, message, stack } =
      error instanceof Error ? error : { name: typeof error, message: dataText(error), stack: '' };
    const frames = ownFrames(stack ?? '');
    const place = frames.length === 0 ? '' : ` (${placeIn(frames)})`;
    const sentence = `the program of ${this.nameOf(machine)} threw: ${name}`;
    this.breaks(noThrow, sentence, cause, `: ${message}${place}`, frames.slice(0, framesMax));
  }

  // --- messages between machines

  private typeNumber(data: Data): number {
    const name = typeNameOf(data);
    const known = this.messageTypes.indexOf(name);
    if (known >= 0) return ownMessageTypes.first + known;
    // The last number is for all that come later.
    const number = Math.min(this.messageTypes.length, ownMessageTypes.count - 1);
    this.messageTypes[number] = number === ownMessageTypes.count - 1 ? 'other' : name;
    return ownMessageTypes.first + number;
  }

  send(from: number, cause: number, to: number, message: Data): void {
    if (!this.members.includes(to) || to === from) {
      const whom = to === from ? 'itself' : String(to);
      throw new ProgramError(
        `send: n${from} sends to ${whom}; the others are ${this.members.filter((each) => each !== from).join(', ')}`,
      );
    }
    const payload = copied(message);
    const type = this.typeNumber(message);
    const { trace } = this;
    const bytes = bytesIn(payload);
    const sendRow = trace.begin(Kind.send, from, cause);
    for (const value of [to, type, 0, 0, 0, 0, 0, 0, 0, bytes]) trace.argument(value);
    const words = this.scenario.describe?.(payload);
    if (words !== undefined)
      trace.add(Kind.log, from, sendRow, logLevelNames.indexOf('debug'), trace.string(words));
    this.facts.sent++;
    this.travel({ kind: Ev.message, from, to, sendRow, payload }, bytes);
  }

  private travel(item: Travelling, bytes: number): void {
    const { from, to, kind } = item;
    const passage = this.network.send(from, to, this.scheduler.nowNs, undefined, bytes);
    if (passage.fate === 'drop') this.drop(item, passage.reason);
    else if (passage.fate === 'hold') this.network.hold(from, to, item);
    else if (passage.corrupt) this.drop(item, 'corrupt');
    else {
      this.schedule(item, passage.deliverNs, kind);
      if (passage.duplicateNs >= 0 && kind === Ev.message)
        this.schedule(item, passage.duplicateNs, Ev.messageCopy);
    }
  }

  private schedule({ from, to, sendRow, payload }: Travelling, atNs: number, kind: number): void {
    this.scheduler.schedule(atNs, kind, to, sendRow, from, payload);
  }

  /** What a mended link had held back, as if it were sent now. */
  sendOn(held: readonly Travelling[]): void {
    for (const item of held) this.travel(item, 0);
  }

  lose(held: readonly Travelling[]): void {
    for (const item of held) this.drop(item, 'loss');
  }

  private drop({ kind, from, to, sendRow, payload }: Travelling, reason: DropReason): void {
    this.facts.dropped++;
    if (kind === Ev.message || kind === Ev.messageCopy) {
      this.trace.add(Kind.drop, to, sendRow, from, this.trace.arg(sendRow, 1), reasonOf(reason));
      return;
    }
    const { operation } = kind === Ev.request ? (payload as Question) : (payload as Reply).question;
    this.trace.add(Kind.requestDrop, to, sendRow, from, operation, reasonOf(reason));
  }

  /** Something has reached a machine. */
  arrive(kind: number, to: number, sendRow: number, from: number, payload: Data): void {
    const process = this.process(to);
    if (process.defer(kind, sendRow, from, payload)) return;
    const item: Travelling = { kind, from, to, sendRow, payload };
    if (!this.network.isOpen(from, to)) this.drop(item, 'partition');
    else if (kind === Ev.request) this.arriveRequest(process as MemberProcess, item);
    else if (kind === Ev.response) this.arriveResponse(process as ClientProcess, item);
    else this.arriveMessage(process as MemberProcess, item);
  }

  private arriveMessage(process: MemberProcess, item: Travelling): void {
    const { program } = process;
    if (program === null) {
      this.drop(item, 'targetDown');
      return;
    }
    const { kind, from, to, sendRow, payload } = item;
    const how = kind === Ev.messageCopy ? Kind.duplicate : Kind.deliver;
    const row = this.trace.add(how, to, sendRow, from, this.trace.arg(sendRow, 1));
    this.facts.delivered++;
    // A copy for each, because the same message may come twice.
    process.input(row, () => program.onMessage?.(copied(payload), from), 'onMessage');
  }

  // --- questions of clients

  ask(client: ClientProcess, member: number, request: Data, options: AskOptions): void {
    if (!this.members.includes(member))
      throw new ProgramError(
        `ask: there is no member ${String(member)}; they are ${this.members.join(', ')}`,
      );
    for (const name in options)
      if (name !== 'timeoutMs' && name !== 'judged')
        throw new ProgramError(`ask: there is no option ${name}; there are timeoutMs and judged`);
    const payload = copied(request, 'a request');
    const { trace, scheduler } = this;
    const operation = this.operationCount++;
    const text = trace.string(JSON.stringify({ kind: 'other', words: dataText(payload) }));
    const other = operationKindNames.indexOf('other');
    const row = trace.add(Kind.invoke, client.number, client.cause, operation, client.person, other, text);
    const at = this.operations.length;
    const call = { callNs: scheduler.nowNs, callSequence: this.sequence++ };
    const judged = options.judged ?? true;
    const record = (answer: Answer, isOver: boolean): void => {
      const returned = isOver ? { returnNs: scheduler.nowNs, returnSequence: this.sequence++ } : {};
      // To a model undefined means that nobody heard the answer, which excuses anything.
      const outcome =
        answer.status === 'ok'
          ? { status: 'ok' as const, output: copied(answer.answer) ?? null }
          : { status: answer.status === 'refused' ? ('fail' as const) : ('unknown' as const) };
      const whole = {
        id: operation,
        process: client.person,
        client: this.nameOf(client.number),
        input: payload,
      };
      if (judged)
        this.operations[at] = {
          ...whole,
          ...call,
          returnNs: null,
          returnSequence: null,
          ...returned,
          outcome,
        };
    };
    record({ status: 'unknown' }, false);
    let isOpen = true;
    const end = (answer: Answer): void => {
      if (!isOpen) return;
      isOpen = false;
      record(answer, true);
      const status = answer.status === 'refused' ? 'fail' : answer.status;
      this.facts.operations[status]++;
      const said = answer.status === 'ok' ? dataText(answer.answer) : answer.status;
      const words = trace.string(JSON.stringify({ words: said }));
      trace.add(Kind.return, client.number, row, operation, statusNames.indexOf(status), 0, words);
      client.answered(answer);
    };
    const token = client.awaits(end, options.timeoutMs ?? askTimeoutMs);
    const sendRow = trace.add(Kind.requestSend, client.number, row, member, operation);
    const question: Question = { operation, request: payload, token, incarnation: client.incarnation };
    this.travel({ kind: Ev.request, from: client.number, to: member, sendRow, payload: question }, 0);
  }

  private arriveRequest(process: MemberProcess, { from, to, sendRow, payload }: Travelling): void {
    const question = payload as Question;
    const row = this.trace.add(Kind.requestDeliver, to, sendRow, from, question.operation);
    const { program, incarnation } = process;
    let isOpen = true;
    const reply = (answer: Answer, cause: number): void => {
      if (!isOpen || process.incarnation !== incarnation) return;
      isOpen = false;
      const replyRow = this.trace.add(Kind.responseSend, to, cause, from, question.operation);
      this.travel(
        { kind: Ev.response, from: to, to: from, sendRow: replyRow, payload: { question, answer } },
        0,
      );
    };
    if (program?.onRequest === undefined) {
      // Nobody takes connections there.
      reply({ status: 'refused' }, row);
      return;
    }
    const answer = (response: Data): void => {
      const isRefusal = response === refused;
      reply(
        isRefusal ? { status: 'refused' } : { status: 'ok', answer: copied(response, 'an answer') },
        process.cause,
      );
    };
    process.input(
      row,
      () => program.onRequest?.(copied(question.request), answer, from - this.sizes.machines),
      'onRequest',
    );
  }

  private arriveResponse(client: ClientProcess, { from, to, sendRow, payload }: Travelling): void {
    const { question, answer } = payload as Reply;
    this.trace.add(Kind.responseDeliver, to, sendRow, from, question.operation);
    if (client.incarnation === question.incarnation) client.heard(question.token, answer);
  }
}

export const noThrow = 'no program throws';
const askTimeoutMs = 1000;

/** Of an error's stack. */
const framesMax = 4;

/** The lines of a stack that are in a person's own code. */
export function ownFrames(stack: string): string[] {
  const ours = /[\\/](?:dist[\\/]program|sim[\\/](?:runtimes|run|world))[\\/]|node:|<anonymous>:/;
  return stack.split('\n').filter((line) => /^\s+at .*:\d+/.test(line) && !ours.test(line));
}

/** `my-store.ts:12` */
export function placeIn([innermost = '']: readonly string[]): string {
  return /([^\\/( ]+:\d+):\d+\)?$/.exec(innermost)?.[1] ?? '';
}

function* asking(member: number, request: Data, options: AskOptions): Script<Answer> {
  return (yield { kind: 'ask', member, request, options }) as Answer;
}

type End = (answer: Answer) => void;

/** A machine that runs a client's script. A crash ends the script; at the next start it begins anew, as somebody else. */
export class ClientProcess extends Process {
  declare protected readonly world: SystemWorld;
  /** Who asks, in the history: somebody new after each question whose outcome is open. */
  person: number;
  over = false;
  finished = false;
  /** The script has waited for something other than time. */
  hasAsked = false;
  /** Of the operations since the faults ended. */
  answeredSince = 0;
  readonly client: Client;
  /** What is left of its load. */
  limits: (script: Script) => Script = (script) => script;
  private runner: ScriptRunner | null = null;
  private wait = 0;
  /** About a script that was made and has not begun. Made at once, for only then has its stack the line. */
  private forgotten: ProgramError | null = null;
  private readonly ends = new Map<number, End>();

  constructor(world: SystemWorld, client: number) {
    super(world, world.endpointOfClient(client));
    this.person = client;
    this.client = this.clientOf(client);
  }

  get isUp(): boolean {
    return this.runner !== null;
  }

  protected start(): void {
    this.finished = false;
    this.runner = new ScriptRunner(this.limits(this.world.scenario.workload(this.client)));
    this.goOn(this.runner.resume(this.world.scheduler.nowNs, undefined));
  }

  protected override forget(): void {
    super.forget();
    this.runner = null;
    this.forgotten = null;
    this.ends.clear();
    this.person += this.world.sizes.clients;
  }

  /** No further step of its script. */
  stop(): void {
    this.end();
  }

  /** A script does nothing unless somebody goes through it: a run in which nobody asks would pass. */
  private awaited<Result>(name: string, script: Script<Result>): Script<Result> {
    if (this.forgotten !== null) throw this.forgotten;
    this.forgotten = new ProgramError(`client.${name}(...) does nothing without yield* before it`);
    return this.begun(script);
  }

  private *begun<Result>(script: Script<Result>): Script<Result> {
    this.forgotten = null;
    return yield* script;
  }

  private goOn(wait: Wait | null): void {
    if (this.forgotten !== null) throw this.forgotten;
    if (wait === null) {
      this.finished = true;
      return;
    }
    const number = ++this.wait;
    this.hasAsked ||= !isSleep(wait);
    if (isSleep(wait) || isUntil(wait)) {
      const wake = (): void => {
        if (this.runner !== null && number === this.wait)
          this.goOn(this.runner.wake(this.world.scheduler.nowNs));
      };
      this.after(wakeDelayNs(wait) / nsPerMs, wake);
      return;
    }
    if (wait.kind !== 'ask')
      throw new ProgramError(`a client's script yields ${dataText(wait.kind)}: it can ask, sleep and wait`);
    const { member, request, options } = wait as unknown as {
      member: number;
      request: Data;
      options: AskOptions;
    };
    this.world.ask(this, member, request, options);
  }

  /** Waits for an answer, or for so long. Returns the token that the answer brings back. */
  awaits(end: End, timeoutMs: number): number {
    const token = this.callback(() => undefined);
    this.ends.set(token, end);
    this.after(timeoutMs, () => this.heard(token, { status: 'unknown' }));
    return token;
  }

  heard(token: number, answer: Answer): void {
    const end = this.ends.get(token);
    this.ends.delete(token);
    if (end !== undefined) this.input(this.world.trace.length - 1, () => end(answer));
  }

  /** The script goes on with it. */
  answered(answer: Answer): void {
    if (answer.status === 'ok') this.answeredSince++;
    // Its own order binds a client whether it has heard every answer or not.
    if (answer.status === 'unknown' && this.world.scenario.consistency !== 'sequential')
      this.person += this.world.sizes.clients;
    if (this.runner !== null) this.goOn(this.runner.resume(this.world.scheduler.nowNs, answer));
  }

  private clientOf(number: number): Client {
    const { world } = this;
    const isOver = (): boolean => this.over;
    return {
      number,
      members: world.members,
      random: world.random.fork(`client/${number}`),
      get over(): boolean {
        return isOver();
      },
      ask: (member, request, options = {}) => this.awaited('ask', asking(member, request, options)),
      sleep: (ms) => this.awaited('sleep', sleep(ms)),
      note: (topic, data) => world.noteOf(number, topic, copied(data, 'a note')),
    };
  }
}
