/**
 * A scenario's file that `detcd view` loads again whenever it, or a module that it imports, is saved.
 *
 * The files are polled by their path. That needs no special case for editors that save by renaming, and also
 * works on the shared folders of containers and virtual machines, which report no events.
 */
import type { Worker } from 'node:worker_threads';
import { printError } from '../../core/host/printing.ts';
import { startThread } from '../../core/host/threads.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { contentHash } from '../../sim/host/disk_cache.ts';
import { findChanged, type HostInput } from '../../sim/host/inputs.ts';
import { print } from '../shared/command.ts';

/** A scenario, bundled for the viewer's worker. */
export interface BrowserScenario {
  readonly name: string;
  readonly script: string;
}

interface ReadFiles {
  readonly sources: readonly HostInput[];
  /** The names in the directories of `sources`. A new file there may supply a missing import. */
  readonly listings: readonly HostInput[];
}

type LoadResult = BrowserScenario | { readonly error: string };

/** A message of load_thread.ts, which posts the files first and then the result. */
export type LoadMessage = ReadFiles | LoadResult;

const pollIntervalMs = 200;
const loadSecondsMax = 30;

/** The last version of a file that has loaded, and the error of a later one. */
export class WatchedScenario {
  current: BrowserScenario = { name: '', script: '' };
  private readonly path: string;
  private version = '';
  private error: string | null = null;
  /** Null until the thread that is loading has read them. */
  private files: ReadFiles | null = null;
  private thread: Worker | null = null;

  private constructor(path: string) {
    this.path = path;
  }

  /** Loads a file and starts to watch it. Throws UsageError if it does not load. */
  static async open(path: string): Promise<WatchedScenario> {
    const watched = new WatchedScenario(path);
    const result = await new Promise<LoadResult>((resolve) => watched.load(resolve));
    if ('error' in result) throw new UsageError(result.error);
    watched.accept(result);
    setInterval(() => watched.poll(), pollIntervalMs).unref();
    return watched;
  }

  /** The `FileStatus` of viz/page/reloader.ts, as JSON. */
  get status(): string {
    const { path: file, current, version, error } = this;
    return JSON.stringify({ file, scenario: current.name, version, error });
  }

  private poll(): void {
    const { files, error, thread } = this;
    if (files === null) return;
    const watchesListings = error !== null && thread === null;
    const changed = findChanged([...files.sources, ...(watchesListings ? files.listings : [])]);
    if (changed === undefined) return;
    this.load((result) => {
      if (!('error' in result)) {
        this.accept(result);
        return print(`Reloaded ${this.path}.`);
      }
      // An editor's temporary files also change a listing.
      if (changed.kind !== 'names' || result.error !== this.error) printError(`${result.error}\n`);
      this.error = result.error;
    });
  }

  private accept(scenario: BrowserScenario): void {
    [this.current, this.version, this.error] = [scenario, contentHash(scenario.script), null];
  }

  /** Loads the file in a new thread. It cancels the previous load, which then never calls back. */
  private load(then: (result: LoadResult) => void): void {
    const { path, files: before } = this;
    void this.thread?.terminate();
    const thread = startThread('view', { workerData: path });
    [this.thread, this.files] = [thread, null];
    const end = (result: LoadResult): void => {
      if (this.thread !== thread) return;
      this.thread = null;
      this.files ??= before;
      then(result);
    };
    const timer = setTimeout(() => {
      end({
        error: `${path}: it has not loaded after ${loadSecondsMax} s. Is there an endless loop at the top level of a module?`,
      });
      void thread.terminate();
    }, 1000 * loadSecondsMax);
    thread.on('message', (message: LoadMessage) => {
      if (!('sources' in message)) end(message);
      else if (this.thread === thread) this.files = message;
    });
    thread.on('error', ({ message }) => end({ error: `${path}: can't load it: ${message}` }));
    thread.on('exit', () => {
      clearTimeout(timer);
      end({ error: `${path}: it called process.exit() while loading. Remove that call.` });
    });
  }
}
