/**
 * Carries out the user's commands to a live run one after another. Each starts from the moment that the
 * previous one has left on the stage, so quick commands give the same run as slow ones. That includes Back
 * and Forward, which wait in the queue, and a reload, after which the remaining commands follow.
 */
import { handoverToPage, type LiveSnapshot, offerHandover, runOfPage } from './handover.ts';
import type { LiveCommand } from './command_types.ts';

interface QueueHost {
  perform(command: LiveCommand): Promise<void>;
  snapshot(): LiveSnapshot;
  /** Called whenever `isWorking` may have changed. */
  onChange(): void;
}

export class CommandQueue {
  private readonly host: QueueHost;
  private readonly closed: AbortSignal;
  /** The first one is under way. */
  private readonly commands: LiveCommand[] = [];
  /** The state before the command that is under way, or null if none is. */
  private before: LiveSnapshot | null = null;
  private isTraversing = false;

  /** Starts with the commands that the previous page has left. It stops when `closed` aborts. */
  constructor(host: QueueHost, closed: AbortSignal) {
    this.host = host;
    this.closed = closed;
    const { commands } = this;
    const left = handoverToPage()?.commands ?? [];
    const run = runOfPage();
    offerHandover(() => ({
      run: runOfPage(),
      snapshot: this.isTraversing ? null : (this.before ?? host.snapshot()),
      commands: commands.slice(Number(this.isTraversing)),
    }));
    closed.addEventListener('abort', () => {
      const handover = this.isTraversing ? { run, snapshot: null, commands: commands.slice(1) } : null;
      offerHandover(() => handover);
    });
    globalThis.navigation?.addEventListener('navigate', (event) => this.deferTraversal(event), {
      signal: closed,
    });
    for (const command of left) this.add(command);
  }

  get isBusy(): boolean {
    return this.commands.length > 0;
  }

  /** Whether a command other than a frame of playback is waiting or under way. */
  get isWorking(): boolean {
    return this.commands.some(({ kind }) => kind !== 'play');
  }

  add(command: LiveCommand): void {
    if (this.commands.push(command) === 1) queueMicrotask(() => void this.work());
    this.host.onChange();
  }

  private async work(): Promise<void> {
    const { commands, host } = this;
    for (let command = commands[0]; command !== undefined && !this.closed.aborted; command = commands[0]) {
      this.before = host.snapshot();
      // oxlint-disable-next-line no-await-in-loop -- each command starts from the result of the one before
      await (command.kind === 'traverse' ? this.traverse(command.delta) : host.perform(command));
      this.before = null;
      commands.shift();
      host.onChange();
    }
  }

  /** An action may yet add an entry to the history, so Back must not overtake it. */
  private deferTraversal(event: NavigateEvent): void {
    if (event.navigationType !== 'traverse' || !event.cancelable || !this.isWorking || this.isTraversing)
      return;
    event.preventDefault();
    this.add({ kind: 'traverse', delta: event.destination.index - (navigation.currentEntry?.index ?? 0) });
  }

  private async traverse(delta: number): Promise<void> {
    const entry = navigation.entries()[(navigation.currentEntry?.index ?? 0) + delta];
    if (entry === undefined) return;
    this.isTraversing = true;
    await navigation.traverseTo(entry.key).finished?.catch(() => undefined);
    // The page follows the address in a later task.
    await new Promise((resolve) => setTimeout(resolve, 50));
    this.isTraversing = false;
  }
}
