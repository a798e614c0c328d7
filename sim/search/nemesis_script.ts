/**
 * Writes fault steps as the body of a nemesis script:
 *
 *     const leader = yield* nemesis.untilLeader();
 *     if (leader === 0) return;
 *     yield* nemesis.untilBoundary({ machine: leader, kind: 'sync', target: 'wal' }, 5000);
 *     nemesis.partition([leader], nemesis.peers(leader));
 */
import type { Lane } from '../base/lane.ts';
import { Expression, fieldsOf, literal } from '../base/literal.ts';
import type { AnyAction } from '../faults/fault.ts';
import { type FaultRegistry, faultsOf } from '../faults/registry.ts';
import {
  type Anchor,
  anchorTimeoutMs,
  type FaultStep,
  type NamedAction,
  repeatedTimeoutMs,
  replaceMachines,
  stemOf,
  targetsPeer,
} from '../faults/steps.ts';
import type { RunRequest } from '../run/run.ts';
import { layoutOf } from '../run/scenario/layout.ts';
import { fromNemesisStart } from './boot_steps.ts';

/** Options of `nemesisScript`. */
export interface ScriptOptions {
  readonly faults: FaultRegistry;
  /** The primary service's members, if the script should select them by role. Otherwise it names them. */
  readonly replicas: readonly Lane[] | null;
  /** The names of the machines whose programs may finish. */
  readonly programs: readonly string[];
  readonly durationMs: number;
  /** Whether the script repeats until the fault phase ends. */
  readonly repeats: boolean;
}

/** A longer statement is broken at its object literal. It leaves room for the indentation. */
const widthMax = 90;

/**
 * Writes two scripts for the steps of a run of `base`:
 *
 *     general    selects replicas by role, and repeats its faults if the scenario has the default nemesis
 *     exact      names the machines, and injects each fault once
 */
export function scriptsFor(
  base: RunRequest,
  steps: readonly FaultStep[],
): { general: string[]; exact: string[] } {
  const { scenario } = base;
  const faults = faultsOf(scenario);
  const { primary, lanes } = layoutOf(scenario, base);
  // A request such as a membership change names its members by number, so it cannot follow their roles.
  const hasRequests = steps.some((step) => 'inject' in step && faults.find(step.inject)?.isRequest === true);
  const replicas = hasRequests ? null : lanes.filter(({ id }) => primary.members.includes(id));
  const repeats = typeof scenario.nemesis !== 'function' && steps.length > 0;
  const programs = lanes
    .filter(({ service }) => service !== undefined && service !== 'etcd')
    .map(({ name }) => name);
  const options = { faults, programs, durationMs: base.durationMs ?? scenario.durationMs };
  const afterBoot = fromNemesisStart(base, steps);
  return {
    general: nemesisScript(afterBoot, { ...options, replicas, repeats }),
    exact: nemesisScript(afterBoot, { ...options, replicas: null, repeats: false }),
  };
}

/** Wraps the lines of a script in a scenario's `nemesis` method. */
export function nemesisMethod(script: readonly string[]): string[] {
  if (script.length === 0) return ['*nemesis() {},'];
  return ['*nemesis(nemesis) {', ...script.map((line) => `  ${line}`), '},'];
}

/** Returns the script's lines, without the indentation of its function. */
export function nemesisScript(steps: readonly FaultStep[], options: ScriptOptions): string[] {
  const writer = new ScriptWriter(options);
  const [lead] = steps;
  const body = options.repeats && lead !== undefined && 'sleepMs' in lead ? steps.slice(1) : steps;
  for (const [index, step] of body.entries()) writer.add(step, body[index - 1], body[index + 1]);
  if (!options.repeats) return writer.lines;
  return [
    '// The faults repeat, so that one of the attempts meets the bug even after the program has changed.',
    'for (;;) {',
    ...[...writer.lines, 'yield* nemesis.sleepBetween(1, 1000);'].map((line) => `  ${line}`),
    '}',
  ];
}

class ScriptWriter {
  readonly lines: string[] = [];
  private readonly options: ScriptOptions;
  /** By machine name: the variable that holds the replica in its role. */
  private readonly variables = new Map<string, string>();
  private readonly down = new Set<string>();
  private leader: string | undefined;

  constructor(options: ScriptOptions) {
    this.options = options;
  }

  add(step: FaultStep, previous: FaultStep | undefined, next: FaultStep | undefined): void {
    if ('sleepMs' in step) this.lines.push(`yield* nemesis.sleep(${step.sleepMs});`);
    else if ('until' in step) this.addWait(step.until);
    else if ('leader' in step) this.addLeader(step.leader);
    else if (areOppositePartitions(step, next))
      this.addCall(`partition(${['from', 'to'].map((side) => this.list(step.inject[side])).join(', ')})`);
    else if (!areOppositePartitions(step, previous)) this.addFault(step.inject);
  }

  private addLeader(name: string): void {
    if (this.options.replicas === null || this.variables.has(name)) return;
    const call = `nemesis.untilLeader(${this.leader === undefined ? '' : `10_000, ${this.leader}`})`;
    this.leader = this.declare(name, 'leader', `yield* ${call}`);
    this.lines.push(`if (${this.leader} === 0) return;`);
  }

  private addWait({
    machine,
    kind,
    target,
    text,
    nth = 1,
    timeoutMs: storedMs = anchorTimeoutMs,
  }: Anchor): void {
    const { repeats, durationMs } = this.options;
    const timeoutMs = repeats ? Math.min(storedMs, repeatedTimeoutMs(durationMs)) : storedMs;
    const isAnyPeer = repeats || this.options.replicas !== null;
    const filter = {
      machine: this.machine(machine),
      kind,
      target: target !== undefined && targetsPeer(kind) && isAnyPeer ? this.peerPattern(target) : target,
      // A message's type must match as a whole, or `append` would select `appended`, too.
      text: text === undefined || kind === 'log' ? text : new Expression(`/^${escapePattern(text)}$/`),
    };
    const wait = `yield* nemesis.untilBoundary(${literal(filter)}, ${timeoutMs});`;
    const lines =
      wait.length <= widthMax
        ? [wait]
        : ['yield* nemesis.untilBoundary(', `  ${literal(filter)},`, `  ${timeoutMs},`, ');'];
    if (nth === 1) this.lines.push(...lines);
    else this.lines.push(`for (let i = 0; i < ${nth}; i++) {`, ...lines.map((line) => `  ${line}`), '}');
  }

  private peerPattern(name: string): string | Expression {
    const stem = stemOf(name);
    return stem === name ? name : new Expression(`/^${escapePattern(stem)}\\d/`);
  }

  private addFault(action: NamedAction): void {
    const { faults } = this.options;
    this.addCheckIsUp(action);
    const lists = Object.entries(action).filter(
      ([name, value]) => Array.isArray(value) && ['from', 'to'].includes(name),
    );
    const withLists = { ...action, ...Object.fromEntries(lists.map(([name]) => [name, undefined])) };
    const named = {
      ...replaceMachines(withLists, faults, (name: string) => this.machine(name)),
      ...Object.fromEntries(lists.map(([name, value]) => [name, this.list(value)])),
    } as AnyAction;
    // `line` does not quote a field that should be a number, and a stored step may have anything there.
    const type = hasValidFields(action, faults) ? faults.find(action) : undefined;
    const call = type?.line?.(named, literal) ?? `inject(${literal(named)})`;
    if (call.startsWith('inject(') && call.length > widthMax)
      this.lines.push('nemesis.inject({', ...fieldsOf(named).map((field) => `  ${field},`), '});');
    else this.addCall(call);
  }

  /** Without this check, the restart that follows would run a finished job again. */
  private addCheckIsUp({ kind, member }: NamedAction): void {
    if (typeof member !== 'string' || !this.options.programs.includes(member)) return;
    if (kind === 'restart') this.down.delete(member);
    if (!['crash', 'kill', 'stop'].includes(kind) || this.down.has(member)) return;
    this.down.add(member);
    const machine = String(this.machine(member));
    this.lines.push(`if (!nemesis.isUp(${machine})) return;`);
  }

  private addCall(call: string): void {
    this.lines.push(`nemesis.${call};`);
  }

  private isReplica(name: string): boolean {
    return this.leader !== undefined && this.options.replicas?.some((each) => each.name === name) === true;
  }

  /** Returns the expression for a machine. A replica that has no role yet is drawn from the followers. */
  private machine(name: string): Expression {
    if (!this.isReplica(name)) return new Expression(literal(name));
    const taken = [...this.variables.values()].join(', ');
    return new Expression(
      this.variables.get(name) ??
        this.declare(name, 'follower', `nemesis.random.pick(nemesis.peers(${taken}))`),
    );
  }

  /** Returns the expression for a list. One with several remaining replicas becomes a complement. */
  private list(given: unknown): Expression {
    const names = given as readonly string[];
    const absent = (this.options.replicas ?? [])
      .map(({ name }) => name)
      .filter((name) => !names.includes(name));
    const replicas = names.filter((name) => this.isReplica(name));
    if (replicas.length < 2 || !absent.every((name) => this.variables.has(name)))
      return new Expression(literal(names.map((name) => this.machine(name))));
    const peers = `nemesis.peers(${absent.map((name) => this.variables.get(name)).join(', ')})`;
    const others = names.filter((name) => !replicas.includes(name)).map(literal);
    return new Expression(others.length === 0 ? peers : `[...${[peers, ...others].join(', ')}]`);
  }

  private declare(machine: string, role: string, value: string): string {
    const count = [...this.variables.values()].filter((each) => each.startsWith(role)).length;
    const variable = count === 0 ? role : `${role}${count + 1}`;
    this.variables.set(machine, variable);
    this.lines.push(`const ${variable} = ${value};`);
    return variable;
  }
}

/** Escapes text for a regular expression literal. `source` escapes the line breaks. */
function escapePattern(text: string): string {
  return new RegExp(text.replaceAll(/[^\w\s-]/g, '\\$&')).source;
}

/** Whether a fault matches its schema, whichever machines it names. */
function hasValidFields(action: NamedAction, faults: FaultRegistry): boolean {
  return faults.actionIn(JSON.stringify(replaceMachines(action, faults, () => 1))) !== null;
}

/** Whether two steps are the two directions of one partition. */
function areOppositePartitions({ inject }: { inject: NamedAction }, other: FaultStep | undefined): boolean {
  const reverse = { kind: 'partition', from: inject['to'], to: inject['from'] };
  const isPlain = inject.kind === 'partition' && inject['only'] === undefined;
  return isPlain && other !== undefined && 'inject' in other && literal(other.inject) === literal(reverse);
}
