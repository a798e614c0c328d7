/**
 * Tells a probe from a need. A call that is not simulated fails with an ordinary error, and the run gets a
 * warning. If the process then fails at once, and no process has ever survived that call from that line, the
 * failure is not the program's, and the run is inconclusive. After any other failure, the warnings are hints.
 *
 * A process has survived a call once 1 ms has passed, not counting stalls, or once `main` has begun.
 */
import { nsPerMs } from '../../../core/limits.ts';
import { type MessageField, msg, verbatim } from '../../base/message.ts';
import { reportObstacle } from '../../run/machines/obstacles.ts';
import type { ProcessHost } from '../../run/machines/process.ts';
import type { GoCrash } from './output.ts';
import type { Site } from './symbols.ts';

/** A call that has failed because it is not simulated. */
interface FailedCall {
  readonly feature: string;
  readonly site: Site | null;
  /** The time until which a failure of the process counts as immediate. */
  untilNs: number;
}

/** Enough to try an alternative on the same machine, as package syslog does. */
const immediateNs = nsPerMs;
/** A program may shut down in order between logging an error and exiting. */
const lastWordsNs = 500 * nsPerMs;
const lastLinesMax = 5;

/** The errors that hint at a missing feature although the program made no call that the simulator saw. */
const symptoms: readonly (readonly [feature: string, text: RegExp])[] = [
  ['cgo', /CGO_ENABLED=0|requires cgo/],
  ['plugins', /plugin: not implemented/],
  ['more than 4 GiB of memory', /^fatal error: (?:runtime: )?out of memory/],
  [
    'code for Linux that does not compile to WebAssembly',
    /(?:not implemented|not supported|unsupported)(?: [a-z]+){0,3}:? "?(?:wasip1|wasm)\b/i,
  ],
  // A program's own message, in which other words come before these, must not match.
  ['a system call', /(?:^|[:=] ?"?)function not implemented/i],
  [
    'a file of a Linux installation',
    /open \/(?:etc\/(?:resolv\.conf|hostname|passwd|group|services|os-release|machine-id)|dev\/shm|usr\/share\/zoneinfo)\S*: no such file/,
  ],
];

const keyOf = ({ feature, site }: FailedCall): string => `${feature} ${site?.name}`;

/** The calls of one process that are not simulated. */
export class UnsupportedCalls {
  private readonly host: ProcessHost;
  /** The keys of the calls that any process of the program has survived in this run. */
  private readonly survived: Set<string>;
  /** By key, the latest last. */
  private readonly calls = new Map<string, FailedCall>();
  private lastLines: { readonly atNs: number; readonly text: string }[] = [];

  constructor(host: ProcessHost, survived: Set<string>) {
    this.host = host;
    this.survived = survived;
    host.onEnd(() => this.settle(this.nowNs));
  }

  private get nowNs(): number {
    return this.host.world.scheduler.nowNs;
  }

  /** Records a call, and warns of it. */
  add(feature: string, site: Site | null): void {
    const { world, name: machine } = this.host;
    const call = { feature, site, untilNs: this.nowNs + immediateNs };
    this.settle(this.nowNs);
    this.calls.delete(keyOf(call));
    this.calls.set(keyOf(call), call);
    const message = msg(
      'go/unavailable',
      '{machine} tries to use {feature}, which detcd does not simulate, and gets an error',
      { machine, feature },
    );
    reportObstacle(world, { ...message, kind: 'api', name: feature, machine, isBlocking: false }, at(site));
  }

  /** Notes that a goroutine stalls, which may be the one that is about to fail. */
  onStall(stallNs: number): void {
    for (const call of this.calls.values())
      if (call.untilNs >= this.nowNs)
        call.untilNs = Math.max(call.untilNs, this.nowNs + stallNs + immediateNs);
  }

  /** Notes that all packages are initialized. */
  onMain(): void {
    this.settle(Infinity);
  }

  onLog(text: string): void {
    if (this.lastLines.push({ atNs: this.nowNs, text }) > lastLinesMax) this.lastLines.shift();
  }

  /** Reports the process's failure if it follows from something that is not simulated. Returns whether so. */
  explain(code: number, crash: GoCrash | null): boolean {
    this.settle(this.nowNs);
    const recent = this.lastLines.filter(({ atNs }) => atNs >= this.nowNs - lastWordsNs);
    const words = crash === null ? recent.map(({ text }) => text) : [crash.text];
    const calls = [...this.calls.values()];
    const symptom = symptoms.find(([, text]) => text.test(words.at(-1) ?? ''));
    const cause = calls.findLast((call) => !this.survived.has(keyOf(call)));
    if (cause === undefined && symptom !== undefined) this.add(symptom[0], null);
    if (cause === undefined) return false;
    const { world, name: machine } = this.host;
    const { feature, site } = cause;
    const outcome: MessageField =
      crash === null
        ? msg('go/then-exits', 'exits with code {code}', { code })
        : msg('go/then-crashes', 'crashes');
    const message = msg(
      'go/unsupported',
      '{machine} uses {feature}, which detcd does not simulate, and then {outcome}: handle the error, or avoid the call in tests',
      { machine, feature, outcome },
    );
    reportObstacle(
      world,
      { ...message, kind: 'api', name: feature, machine, isBlocking: true },
      {
        ...(crash?.location && { location: crash.location }),
        ...at(site),
        details: words.map(verbatim),
      },
    );
    return true;
  }

  /** Marks the calls as survived whose time ended before `nowNs`. */
  private settle(nowNs: number): void {
    for (const [key, { untilNs }] of this.calls) if (untilNs < nowNs) this.survived.add(key);
  }
}

function at(site: Site | null): { readonly location?: { readonly file: string; readonly line: number } } {
  return site === null ? {} : { location: { file: site.file, line: site.line } };
}
