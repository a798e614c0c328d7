/**
 * Opens a run of the results page, in the first way that is possible:
 *
 * 1. `detcd view` loads or repeats it, and verifies its digest.
 * 2. A saved page links to the report that was saved with it.
 * 3. The viewer's own simulator repeats a built-in scenario.
 * 4. A dialog shows the command.
 */
import { resultsAddress } from '../../sim/trace/queries/replay_requests.ts';
import type { ListedRun, RunIndex, SubjectResults, SubjectTally } from '../../sim/trace/summary/results.ts';
import { h } from '../drawing/dom.ts';
import { currentToken, openListedRun } from '../model/replay_client.ts';
import { runParams } from '../model/run_link.ts';
import { workerClass } from '../model/run_source.ts';
import { reasonOf, t } from '../model/text.ts';

/** A subject whose runs can be opened. */
export interface TalliedSubject extends SubjectResults {
  readonly tally: SubjectTally;
  /** Its position in the results, and their address. */
  readonly index: number;
  readonly from: string | null;
}

/** Returns a run that a subject refers to. */
export const runAt = ({ tally }: TalliedSubject, index: RunIndex): ListedRun =>
  tally.listed[index] as ListedRun;

/** Names a run, such as "seed 7". */
export function runName({ seed }: ListedRun): string {
  return t`seed ${seed}`;
}

/** Returns the first way in which the page can open a run, or null if it can only show its command. */
export function wayToOpen(
  subject: TalliedSubject,
  index: RunIndex,
): 'server' | 'report' | 'simulator' | null {
  const { digest, options, saved } = runAt(subject, index);
  if (digest === null) return null;
  if (subject.from === resultsAddress && currentToken() !== null) return 'server';
  if (saved !== undefined && subject.from !== resultsAddress) return 'report';
  return workerClass() !== undefined && (subject.tally.address ?? options.etcd) === undefined
    ? 'simulator'
    : null;
}

/** Leaves the page for a run, or shows why it cannot. */
export async function openRun(subject: TalliedSubject, index: RunIndex): Promise<void> {
  const [run, way] = [runAt(subject, index), wayToOpen(subject, index)];
  const { seed, digest, options, saved = '' } = run;
  if (digest === null) showDialog(run, t`This run did not finish, so it has no trace.`);
  else if (way === 'server') await openOnServer(subject, index, digest);
  else if (way === 'report')
    location.assign(`./${saved.split('/').map(encodeURIComponent).join('/')}/report.html`);
  else if (way === 'simulator') {
    const params = await runParams({ scenario: subject.name, seed, options });
    params.set('digest', digest);
    location.hash = params.toString();
  } else
    showDialog(
      run,
      t`This page cannot repeat a run. Under \`npx detcd view DIRECTORY\`, each run of a test or a swarm opens with a click.`,
    );
}

async function openOnServer(subject: TalliedSubject, index: RunIndex, digest: string): Promise<void> {
  const { dialog, status } = showDialog(
    runAt(subject, index),
    t`Opening the run. Unless it was saved, it runs again first.`,
  );
  const stop = new AbortController();
  dialog.addEventListener('close', () => stop.abort());
  status.prepend(h('span', { class: 'spinner' }));
  try {
    const page = await openListedRun(
      { kind: 'open', subject: subject.index, run: index },
      digest,
      stop.signal,
    );
    dialog.close();
    location.assign(page);
  } catch (error) {
    status.textContent = reasonOf(error);
  }
}

function showDialog(run: ListedRun, text: string): { dialog: HTMLDialogElement; status: HTMLElement } {
  const status = h('p', { role: 'status' }, text);
  const dialog: HTMLDialogElement = h(
    'dialog',
    { 'aria-label': runName(run), onclose: () => dialog.remove() },
    h('h2', {}, runName(run)),
    status,
    h('pre', {}, run.command),
    h('form', { method: 'dialog' }, h('button', { class: 'chip' }, t`Close`)),
  );
  document.querySelector('.results')?.append(dialog);
  dialog.showModal();
  return { dialog, status };
}
