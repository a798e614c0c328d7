/** Binds the page of a run to the address, and copies links to it. */
import { h } from '../drawing/dom.ts';
import type { Session, SessionChange } from '../drawing/session.ts';
import { hasStage } from '../drawing/stage_position.ts';
import type { Theme } from '../drawing/theme.ts';
import type { Workspace } from '../live/workspace.ts';
import { type AddressedView, hasView, pageAddress, withParams } from '../model/address.ts';
import type { RunModel } from '../model/run_model.ts';
import { linkParams, sourceOf } from '../model/run_source.ts';
import { reasonOf, t } from '../model/text.ts';
import type { CompareControl } from '../panels/compare.ts';
import type { SearchBar } from '../panels/search.ts';
import type { Stage } from '../panels/stage.ts';
import { reportLink, restoreView, viewParams } from './link.ts';

/** The parts of a run's page whose state is in the address. */
interface AddressedParts {
  /** The page's element. It has the class `on-stage` while the stage is shown. */
  readonly page: Element;
  readonly session: Session;
  readonly search: SearchBar;
  readonly compare: CompareControl;
  readonly stage: (use: (stage: Stage) => void) => void;
}

const recordedChanges: ReadonlySet<SessionChange> = new Set([
  'selection',
  'search',
  'lanes',
  'violation',
  'cone',
  'inside',
  'table',
  'tableFilter',
]);

/**
 * Returns the view of a run's page, and reports its changes to the address. It writes nothing for a live run,
 * whose events the address does not reproduce, or for a lesson or a challenge, which direct the view.
 */
export function runView({ page, session, search, compare, stage }: AddressedParts): AddressedView {
  const requested = linkParams(new URL(location.href));
  const isRecorded = !session.live && !requested.has('lesson') && !requested.has('challenge');
  const isOnStage = (): boolean => page.classList.contains('on-stage');
  if (isRecorded) {
    session.onChange((change) => {
      if (change === 'window') pageAddress.updateAtRest();
      else if (recordedChanges.has(change)) pageAddress.update();
    });
    new MutationObserver(() => {
      if (page.isConnected && isOnStage() !== linkParams(new URL(location.href)).has('stage'))
        pageAddress.update();
    }).observe(page, { attributeFilter: ['class'] });
  }
  return {
    read: () =>
      isRecorded
        ? { ...viewParams(session), ...(isOnStage() ? { stage: 'on' } : { stage: null, t: null }) }
        : {},
    restore: (params) => {
      if (!params.has('lesson') || hasView(params)) restoreView(params, session);
      search.follow(params.get('filter') ?? '');
      compare.follow(params.get('cmp'));
      const values = pageAddress.valuesOf(params);
      if (!hasStage(session.model))
        for (const name of ['stage', 'embed']) values.refuse(name, t`this run has no machines`);
      const wantsStage = hasStage(session.model) && (params.has('stage') || params.has('embed'));
      const mustToggle = (): boolean => wantsStage !== isOnStage() && (wantsStage || isRecorded);
      if (!session.live && !params.has('lesson')) {
        if (wantsStage) values.timeNs('t', session.model.durationNs);
        else values.refuse('t', t`it needs ${'&stage'}`);
      }
      if (mustToggle()) stage((made) => mustToggle() && made.toggle());
    },
  };
}

/**
 * Returns a URL that opens the displayed run. Returns null for a file that the user opened, unless the viewer
 * can simulate its run again.
 */
export async function runAddress(workspace: Workspace): Promise<URL | null> {
  const params = await workspace.linkParams();
  const address = new URL(location.href);
  const isLocalFile = linkParams(address).has('file');
  if (params === null) return isLocalFile ? null : address;
  address.search = '';
  address.hash = params.toString();
  // A saved page opens its own run, whichever run the address names.
  return isLocalFile && sourceOf(address, document).kind === 'embedded' ? null : address;
}

/** Opens the share dialog for a session's timeline, or for the steps of a run's report. */
export async function shareView(
  workspace: Workspace,
  shown: Session | RunModel,
  place: Element,
): Promise<void> {
  try {
    const [{ openSharing }, address] = await Promise.all([
      import('../panels/share.ts'),
      runAddress(workspace),
    ]);
    if ('model' in shown) {
      const { model, live: isLive, window: period, playheadNs } = shown;
      const link = address && withParams(address, viewParams(shown)).href;
      openSharing(
        { model, isLive, view: 'timeline', period, atNs: playheadNs < 0 ? undefined : playheadNs, link },
        place,
      );
    } else {
      const link = address && new URL(reportLink(address), address).href;
      openSharing({ model: shown, isLive: false, view: 'steps', link }, place);
    }
  } catch (error) {
    showNote(t`It cannot be shared: ${reasonOf(error)}`, 'refused');
  }
}

/** Briefly shows a note. It is hidden from screen readers, which get a separate announcement. */
function showNote(text: string, kind: 'done' | 'refused'): void {
  const note = h('p', { class: `copied ${kind}`, 'aria-hidden': 'true' }, text);
  document.querySelector('.run, .report')?.append(note);
  setTimeout(() => note.remove(), kind === 'done' ? 2500 : 8000);
}

/** Copies a link to the current view, and also puts it in the address bar unless the run is live. */
export async function copyLink(
  session: Session,
  workspace: Workspace,
  theme: Theme,
  announce: (message: string) => void,
): Promise<void> {
  pageAddress.flush();
  const stage = linkParams(new URL(location.href)).get('stage');
  const address = await runAddress(workspace);
  if (address === null) {
    const refusal = t`No link can open a file from your computer. Press X to save this run as a page, and send that.`;
    showNote(refusal, 'refused');
    return announce(refusal);
  }
  // A lesson sets the view itself, until its summary has the viewer's tools.
  const isDirected = document.querySelector('.in-lesson:not(.lesson-over), .from-zero') !== null;
  const view = isDirected ? {} : viewParams(session);
  const link = withParams(address, { ...view, stage, theme: theme.name }).href;
  if (!session.live) history.replaceState(null, '', link);
  // The clipboard needs a secure origin, which the network address of `detcd view --host` is not.
  if (!isSecureContext) return void prompt(t`Copy link`, link);
  navigator.clipboard.writeText(link).then(
    () => showNote(t`\u2713 Link copied`, 'done'),
    () => undefined,
  );
  announce(session.live ? t`Copied a link to the run so far` : t`The address is a link to this view`);
}
