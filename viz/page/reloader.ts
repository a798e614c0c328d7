/**
 * Follows the file of `detcd view ./FILE`, and shows its state above the page. After a save:
 *
 *     a live run of its scenario     starts again, and gets the user's faults at the same virtual times
 *     a finished run or a fork       stays, because it cannot be rebuilt. A button starts the live run again
 *     the file does not load         the run continues with the code that it has, below the error
 *
 * The page itself is not reloaded. Each run has a new worker, which imports the newest code.
 */
import { h, replaceChildren } from '../drawing/dom.ts';
import type { Workspace } from '../live/workspace.ts';
import { linkParams } from '../model/run_source.ts';
import { t } from '../model/text.ts';
import { runOfLink } from './link.ts';
import '../style/live.css';

/** The server's state of the file (cli/view/watched_scenario.ts). */
interface FileStatus {
  /** Its path, as the user wrote it. */
  readonly file: string;
  /** The name of the scenario, in the last version that has loaded. */
  readonly scenario: string;
  /** Identifies that version. */
  readonly version: string;
  /** The reason why a later version does not load, or null. */
  readonly error: string | null;
}

/** Polling leaves no connection open. With server-sent events, six tabs would use all of a browser's. */
const pollIntervalMs = 400;
/** A simulation that has not responded for this long is reported as a possible endless loop. */
const stuckSeconds = 5;

interface Notice {
  readonly text: string;
  readonly isError?: boolean;
  /** The server's error. */
  readonly details?: string;
  readonly action?: { readonly label: string; readonly run: () => void };
}

export class Reloader {
  private readonly workspace: Workspace;
  private readonly openAddress: () => void;
  private readonly element = h('aside', { class: 'file-notice', 'aria-live': 'polite', hidden: true });
  private status: FileStatus;
  private isConnected = true;
  /** The time of day of the last reload of this run, or null. */
  private reloadedAt: string | null = null;
  /** Whether the displayed run is of an earlier version. */
  private isOutdated = false;
  private progress = { atNs: -1, sinceMs: performance.now() };
  private shown = '';

  /** `status` is the JSON that the page was served with. `openAddress` opens the run that the URL names. */
  constructor(status: string, workspace: Workspace, openAddress: () => void) {
    this.status = JSON.parse(status) as FileStatus;
    this.workspace = workspace;
    this.openAddress = openAddress;
    document.body.classList.add('with-file-notice');
    document.body.prepend(this.element);
    addEventListener('hashchange', ({ oldURL, newURL }) => {
      if (runOfLink(new URL(oldURL)) !== runOfLink(new URL(newURL)))
        [this.reloadedAt, this.isOutdated] = [null, false];
    });
  }

  /** Requests the file's status, now and from then on. */
  async poll(): Promise<void> {
    const before = this.status;
    try {
      this.status = (await (await fetch('/file_status.json')).json()) as FileStatus;
      this.isConnected = true;
    } catch {
      this.isConnected = false;
    }
    setTimeout(() => void this.poll(), pollIntervalMs);
    if (this.status.version !== before.version) this.onSaved(before.scenario);
    this.show(this.notice());
  }

  private onSaved(scenario: string): void {
    const params = linkParams(new URL(location.href));
    this.workspace.forgetCatalogue();
    if (params.get('scenario') !== scenario) return;
    const { branches, isDropped } = this.workspace;
    if (branches === null && !isDropped) this.restart(params);
    else this.isOutdated = true;
  }

  /** Opens the run with these parameters again, on the stage if that is shown now. */
  private restart(params: URLSearchParams): void {
    params.set('scenario', this.status.scenario);
    params.delete('now');
    const run = document.querySelector('.run');
    if (run?.classList.contains('on-stage') === true) params.set('stage', '');
    else if (run !== null) {
      params.delete('stage');
      params.set('lanes', params.get('lanes') ?? 'clients');
    }
    history.replaceState(null, '', `${location.pathname}#${params.toString()}`);
    [this.reloadedAt, this.isOutdated] = [new Date().toLocaleTimeString(), false];
    this.progress = { atNs: -1, sinceMs: performance.now() };
    this.openAddress();
  }

  private isStuck(): boolean {
    const { underway, isStarting } = this.workspace;
    const [atNs, nowMs] = [underway?.live.nowNs ?? -1, performance.now()];
    const isWaiting = isStarting || underway?.live.isSimulating === true;
    if (!isWaiting || atNs !== this.progress.atNs) this.progress = { atNs, sinceMs: nowMs };
    return nowMs - this.progress.sinceMs > 1000 * stuckSeconds;
  }

  private notice(): Notice | null {
    const { file, error } = this.status;
    const params = linkParams(new URL(location.href));
    const isStuck = this.isStuck() && params.get('scenario') === this.status.scenario;
    if (!this.isConnected)
      return { text: t`\`detcd view\` has stopped, so changes to ${file} are not loaded.`, isError: true };
    if (error !== null)
      return {
        text: t`The saved code does not load. This page keeps the previous version until you save again.`,
        details: error,
        isError: true,
      };
    if (isStuck) {
      const command = `detcd run ${file} --seed ${params.get('seed') ?? 1}`;
      return {
        text: t`The simulation has not responded for ${stuckSeconds} s. If your code has an endless loop, fix it and save. \`${command}\` may find its line.`,
        isError: true,
      };
    }
    if (this.isOutdated)
      return {
        text: t`${file} has changed. This run is of the previous version.`,
        action: { label: t`Close it and run the new version`, run: () => this.runNewVersion() },
      };
    return this.reloadedAt === null ? null : this.reloadNotice(this.reloadedAt);
  }

  private runNewVersion(): void {
    const params = this.workspace.liveParams ?? linkParams(new URL(location.href));
    params.delete('digest');
    this.restart(params);
  }

  private reloadNotice(time: string): Notice | null {
    const { workspace } = this;
    const { repeated, isStarting, branches } = workspace;
    if (branches !== null) return null;
    const text = t`Reloaded ${this.status.file} at ${time}.`;
    if (repeated.count === 0 || isStarting) return { text };
    const run = (): void => {
      const params = linkParams(new URL(location.href));
      params.delete('acts');
      this.restart(params);
    };
    return {
      text: `${text} ${t`Your faults, injected again at the same times: ${repeated.applied} of ${repeated.count}.`}`,
      action: { label: t`Start again without them`, run },
    };
  }

  private show(notice: Notice | null): void {
    const key = JSON.stringify(notice);
    if (key === this.shown) return;
    this.shown = key;
    const { text = '', details, action, isError = false } = notice ?? {};
    this.element.hidden = notice === null;
    this.element.classList.toggle('is-error', isError);
    replaceChildren(
      this.element,
      h('p', {}, text),
      action && h('button', { type: 'button', class: 'plain', onclick: action.run }, action.label),
      details === undefined ? null : h('pre', {}, details),
    );
  }
}
