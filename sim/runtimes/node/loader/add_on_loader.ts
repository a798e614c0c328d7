/**
 * Native add-ons, whose system calls would bypass the simulator. Only that of better-sqlite3 is simulated.
 * Any other is refused if the program can do without it, and is otherwise loaded as a stub:
 *
 *     no `try` guards the load          it gets the stub
 *     a `try` guards it                 it throws ERR_DLOPEN_FAILED, so that a fallback takes over (ws)
 *     the package fails all the same    that module is evaluated again, and gets the stub (sharp, napi-rs)
 *
 * A stub has every property. Calling one fails the run, except while the add-on's own package is loading,
 * because packages ask their add-on for versions and defaults then.
 */
import { msg, type StructuredMessage } from '../../../base/message.ts';
import { equivalents, simulatedAddOnOf } from '../add_ons.ts';
import { captureStack, locationOf, type NodeProcess, stackPosition } from '../process.ts';
import { guardsOf, isGuardedAt } from './guards.ts';

/** Packages that only find or hold the binary of another. */
const helperPackage =
  /^(?:bindings|require-addon|node-gyp-build.*|(?:@mapbox\/)?node-pre-gyp|@neon-rs\/load|@node-rs\/helper)$|(?:^|[-/])(?:linux|linuxmusl|darwin|win32)-/;
const framesMax = 200;

/** An add-on that is not simulated. */
interface AddOn {
  readonly filename: string;
  /** The package that the user would replace. Undefined if the program loads the binary itself. */
  readonly owner: string | undefined;
}

/** A load that threw because a `try` in the package `guard` surrounded it. */
interface Refusal extends AddOn {
  readonly guard: string | undefined;
}

/** A call of `import()` that has not settled. */
interface PendingImport {
  readonly specifier: string;
  readonly from: string;
}

/** Loads the add-ons of one process. */
export class AddOnLoader {
  /** The modules that are being evaluated, outermost first. The loader maintains it. */
  readonly evaluating: string[] = [];
  /** The loader maintains it, because the stack does not show who will handle a rejection. */
  readonly imports = new Set<PendingImport>();
  private readonly process: NodeProcess;
  private readonly read: (filename: string) => string;
  /** The refusals during the evaluation of each module. */
  private readonly refusals = new Map<string, Refusal[]>();
  /** The files of the add-ons whose packages have failed without them. */
  private readonly required = new Set<string>();

  /** `read` returns the text of a module. */
  constructor(process: NodeProcess, read: (filename: string) => string) {
    this.process = process;
    this.read = read;
  }

  /** Returns the exports of the add-on at this path. Throws ERR_DLOPEN_FAILED if the program is probing. */
  load(filename: string): object {
    const create = simulatedAddOnOf(filename);
    if (create !== undefined) return create();
    const frames = this.captureFrames();
    const callers = frames.map((frame) => packageOf(frame.filename));
    const caller = callers.findIndex((name) => name === undefined || !helperPackage.test(name));
    const addOn = { filename, owner: callers[caller] ?? packageOf(filename) };
    const guard = this.required.has(filename) ? undefined : this.findGuard(frames);
    const fields = { api: `the native add-on ${addOn.owner ?? filename}`, advice: adviceOn(addOn) };
    if (guard === undefined) {
      const stubbed = msg(
        'node/add-on-stub',
        '{api} was loaded as a stub that fails when it is called: {advice}',
        fields,
      );
      this.report(addOn, stubbed, false);
      return this.createStub(addOn, []);
    }
    const refusal = { ...addOn, guard: packageOf(guard) };
    for (const module of this.evaluating)
      this.refusals.set(module, [...(this.refusals.get(module) ?? []), refusal]);
    const message = msg('node/unavailable', '{api} is not simulated: {advice}', fields);
    this.report(addOn, message, false);
    throw Object.assign(new Error(message.message), { code: 'ERR_DLOPEN_FAILED' });
  }

  /**
   * Like `load`, for a binary that is missing because its package was installed without scripts. Returns
   * undefined if the program would handle that, or if the file is not a package's.
   */
  loadUnbuilt(filename: string): object | undefined {
    const isNeeded = packageOf(filename) !== undefined && this.findGuard(this.captureFrames()) === undefined;
    return isNeeded ? this.load(filename) : undefined;
  }

  /**
   * Whether to evaluate a module again that has just failed, because its package needs a refused add-on and
   * no importer can do without the package. That add-on is a stub from now on.
   */
  retries(filename: string): boolean {
    const name = packageOf(filename);
    const refused = (this.refusals.get(filename) ?? []).filter(
      (each) => !this.required.has(each.filename) && (each.owner === name || each.guard === name),
    );
    // The user's own module may have failed for any reason, and must not repeat its effects.
    if (name === undefined || refused.length === 0 || this.process.isOver) return false;
    if (this.findGuard(this.captureFrames()) !== undefined) return false;
    for (const each of refused) this.required.add(each.filename);
    return true;
  }

  private captureFrames(): { filename: string; line: number; column: number }[] {
    return [...String(captureStack(framesMax).stack).matchAll(stackPosition)].flatMap(
      ([, path = '', line, column]) => {
        const script = this.process.scripts.get(path);
        return script === undefined
          ? []
          : { filename: script.filename, line: Number(line), column: Number(column) };
      },
    );
  }

  /** Returns the innermost module that would handle an error that is thrown now. */
  private findGuard(frames: ReturnType<AddOnLoader['captureFrames']>): string | undefined {
    const textOf = (filename: string): string => {
      try {
        return this.read(filename);
      } catch {
        // A module need not be a file: a program can compile a string.
        return '';
      }
    };
    return (
      frames.find(({ filename, line, column }) => isGuardedAt(filename, textOf(filename), line, column))
        ?.filename ??
      [...this.imports].find(({ specifier, from }) =>
        guardsOf(from, textOf(from)).imports.includes(specifier),
      )?.from
    );
  }

  private report(addOn: AddOn, message: StructuredMessage, isBlocking: boolean): void {
    const name = addOn.owner ?? addOn.filename;
    // The line of a load is usually in a package that only searches for binaries.
    this.process.system.send.reportObstacle(
      { ...message, kind: 'add-on', name, isBlocking },
      isBlocking ? locationOf() : {},
    );
  }

  /** `path` has the properties that lead from the add-on's exports to this value. */
  private createStub(addOn: AddOn, path: readonly string[]): object {
    const members = new Map<string, object>();
    const call = (): object => {
      const module = this.evaluating.at(-1);
      if (module !== undefined && addOn.owner !== undefined && packageOf(module) === addOn.owner)
        return this.createStub(addOn, path);
      const message = msg(
        'node/add-on-called',
        '{machine} calls {member} of the native add-on {name}, which is not simulated: {advice}',
        {
          machine: this.process.name,
          member: path.filter((key) => key !== 'prototype').join('.') || 'the export',
          name: addOn.owner ?? addOn.filename,
          advice: adviceOn(addOn),
        },
      );
      this.report(addOn, message, true);
      throw Object.assign(new Error(message.message), { code: 'ENOSYS' });
    };
    // A function, so that it can be called, constructed and extended.
    const target = function () {};
    const { prototype } = target as { prototype: object };
    return new Proxy(target, {
      apply: call,
      construct: call,
      get: (_, key, receiver): unknown => {
        if (key === Symbol.toPrimitive) return (hint: string) => (hint === 'number' ? 0 : '');
        if (key === Symbol.iterator) return () => [].values();
        const own: unknown = Reflect.get(target, key, receiver);
        // A stub must not pass for a promise or a compiled ES module.
        if (typeof key === 'symbol' || ['then', 'toJSON', '__esModule'].includes(key)) return own;
        if (key in target && own !== prototype) return own;
        if (!members.has(key)) members.set(key, this.createStub(addOn, [...path, key]));
        return members.get(key);
      },
    });
  }
}

function packageOf(filename: string): string | undefined {
  return /.*node_modules\/((?:@[^/]+\/)?[^/]+)\//.exec(filename)?.[1];
}

function adviceOn({ owner, filename }: AddOn): StructuredMessage {
  const equivalent = equivalents.get(owner ?? '');
  return equivalent === undefined
    ? msg(
        'node/advice-replace',
        'if the program needs it, name a JavaScript or WebAssembly equivalent of {name} in the `replace` option of node()',
        { name: owner ?? filename },
      )
    : msg('node/advice-equivalent', 'install {equivalent}, and pass `replace: {mapping}` to node()', {
        equivalent,
        mapping: `{ '${owner}': '${equivalent}' }`,
      });
}
