/** The list of challenges, and the panel that accompanies a challenge's run and scores it. */
import type { ScheduledFault } from '../../sim/faults/schedule.ts';
import { builtInFaults } from '../../sim/services/etcd/faults/index.ts';
import { headlineOf } from '../../sim/trace/summary/headline.ts';
import { faultsEndOf } from '../../sim/trace/summary/run_figures.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { type Child, h, replaceChildren } from '../drawing/dom.ts';
import type { RunParts } from '../lessons/player.ts';
import { runParams } from '../model/run_link.ts';
import type { RunModel } from '../model/run_model.ts';
import { readRunFile } from '../model/read_run_file.ts';
import { runLive, specOf } from '../model/run_source.ts';
import { reasonOf, t, translated, translatedMessage } from '../model/text.ts';
import type { RunSpec } from '../model/worker_protocol.ts';
import type { StageChallenge } from '../panels/stage.ts';
import { languageSwitch, logo } from './header.ts';
import { type Challenge, challenges, countedFaults, type Score, scoreOf } from '../challenges/challenges.ts';
import { readStored, writeStored } from '../model/storage.ts';
import '../style/challenges.css';
import { builtInProfiles } from '../../sim/services/profiles.ts';

/** How long a check leaves the player's faults in place, so that timeouts and leases can run out. */
const aftermathMs = 10_000;

/** Returns the run that a check of a live attempt replays. */
export function attemptSpec(info: RunInfo): RunSpec {
  const spec = specOf(info);
  const durationMs = Math.ceil(info.summary.virtualNs / 1e6) - (info.bootMs ?? 0) + aftermathMs;
  // A live run has not been checked, so its failure is not chosen yet.
  const { failure: _failure, ...options } = spec.options;
  return { ...spec, options: { ...options, durationMs } };
}

/** Returns the URL fragment that replays a finished run and scores it. */
export async function solutionAddress({ id }: Challenge, info: RunInfo): Promise<string> {
  const params = await runParams(specOf(info), info);
  return `#challenge=${id}&${params.toString()}&stage`;
}

/** Returns the fewest faults with which this browser has solved a challenge, after recording `faults`. */
function bestScore({ id }: Challenge, faults = Infinity): number {
  const stored = readStored(`detcd-challenge-${id}`) ?? '';
  const best = Math.min(faults, /^\d+$/.test(stored) ? Number(stored) : Infinity);
  if (Number.isFinite(best)) writeStored(`detcd-challenge-${id}`, String(best));
  return best;
}

/** Lists all challenges. */
export function challengesPage(): HTMLElement {
  const cards = challenges.map((challenge, at) => {
    const isSolved = Number.isFinite(bestScore(challenge));
    return h(
      'li',
      {},
      h(
        'a',
        { class: 'lesson-card', href: `#challenge=${challenge.id}` },
        h('span', { class: 'lesson-number', 'aria-hidden': 'true' }, String(at + 1)),
        h(
          'span',
          { class: 'lesson-card-text' },
          h('strong', {}, translated(challenge.title)),
          h('span', {}, translated(challenge.task)),
        ),
        isSolved
          ? h('span', { class: 'quiet challenge-done' }, t`\u2713 solved`)
          : h('span', { class: 'quiet' }, t`${challenge.budget} faults`),
      ),
    );
  });
  return h(
    'main',
    { class: 'start lessons-page' },
    h(
      'div',
      { class: 'start-card' },
      h('a', { href: '#', class: 'home', 'aria-label': t`detcd: start page` }, logo()),
      languageSwitch(),
      h('h1', {}, t`Challenges`),
      h(
        'p',
        { class: 'lead' },
        t`Break a running cluster with as few faults as you can. The same checkers that test etcd decide whether you have. A solution is a link.`,
      ),
      h('ol', { class: 'lesson-cards' }, ...cards),
    ),
  );
}

function describeFaults(faults: readonly ScheduledFault[], info: RunInfo): string {
  return translatedMessage(builtInFaults.flag(faults, info).long);
}

/** The playback of a solution starts this long before its first fault. */
const leadInNs = 300_000_000;

/** Returns what the stage needs to show a challenge. `score` is that of a finished run. */
function stageChallengeOf(challenge: Challenge, model: RunModel, score: Score | null): StageChallenge {
  const { view: goal } = challenge;
  if (score?.status !== 'solved') return { goal };
  const evidence = goal.explain(model, score.violation);
  const faultNs = countedFaults(challenge, model.info.faultSchedule)[0]?.[0]?.atNs ?? evidence.fromNs;
  return { goal, solution: { evidence, startNs: Math.max(0, faultNs - leadInNs) } };
}

function describeScore(challenge: Challenge, score: Score, model: RunModel): Child[] {
  const { info } = model;
  const head = (text: string): HTMLElement => h('strong', {}, text);
  const line = (text: string): HTMLElement => h('p', {}, text);
  switch (score.status) {
    case 'solved':
      return [
        head(t`\u2713 Solved with ${score.faults} faults`),
        line(challenge.view.explain(model, score.violation).text),
        line(translated(challenge.moral)),
      ];
    case 'over budget':
      return [
        head(t`Violated, but with too many faults`),
        line(t`The run has ${score.faults}, and the budget is ${challenge.budget}.`),
      ];
    case 'not violated': {
      const { others } = score;
      const other =
        others[0] && translatedMessage(headlineOf(others[0], builtInProfiles, others) ?? others[0]);
      const endNs = faultsEndOf(info);
      return [
        head(t`The property still holds`),
        line(
          `${t`The check ran until ${(endNs / 1e9).toFixed(2)} s.`} ${challenge.view.describeHolding(model, endNs)}`,
        ),
        other === undefined ? null : line(t`Your faults broke something else: ${other}`),
        score.faults === 0
          ? null
          : line(t`A fault that you have not repaired stays in place during the check.`),
      ];
    }
    case 'forbidden fault':
      return [
        head(t`This attempt does not count`),
        line(t`A challenge does not allow this: ${describeFaults([score.fault], info)}`),
      ];
    case 'other run':
      return [
        head(t`This attempt does not count`),
        line(t`The link changes the challenge’s cluster or workload.`),
      ];
  }
}

/**
 * Adds a challenge's panel to a run's page. A live run is scored on request, and a finished run at once. A
 * live run that solves the challenge gives way to the finished run, which is played up to the violation.
 */
export function attachChallenge({ page, side, session, setStage }: RunParts, challenge: Challenge): void {
  const finalScore = session.live ? null : scoreOf(challenge, session.model.info);
  const isSolved = finalScore?.status === 'solved';
  const used = h('div', { class: 'challenge-faults' });
  const result = h('div', { class: 'challenge-result', role: 'status' });
  let shownFaults = -1;
  const showFaults = (): void => {
    const { info } = session.model;
    if (info.faultSchedule.length === shownFaults) return;
    shownFaults = info.faultSchedule.length;
    // The result of an earlier check no longer applies.
    delete result.dataset['status'];
    result.replaceChildren();
    const counted = countedFaults(challenge, info.faultSchedule);
    used.classList.toggle('is-over', counted.length > challenge.budget);
    replaceChildren(
      used,
      h('b', {}, t`Faults: ${counted.length} of ${challenge.budget}`),
      counted.length === 0
        ? h(
            'p',
            { class: 'quiet' },
            t`Click a machine or a client to inject one, and Play to let time pass. Repairs are free.`,
          )
        : h('ol', {}, ...counted.map((faults) => h('li', {}, describeFaults(faults, info)))),
    );
  };
  const showScore = (score: Score, model: RunModel): void => {
    result.dataset['status'] = score.status;
    const link = h(
      'a',
      { class: 'challenge-link', href: location.href, target: '_blank' },
      t`Link to this solution`,
    );
    replaceChildren(result, ...describeScore(challenge, score, model), isSolved ? link : null);
    result.scrollIntoView({ block: 'nearest' });
  };
  const check = async (): Promise<void> => {
    delete result.dataset['status'];
    replaceChildren(result, t`Replaying your faults, and ten more seconds \u2026`);
    const bytes = await runLive(attemptSpec(session.model.info), () => undefined);
    const model = await readRunFile(bytes, () => undefined);
    const score = scoreOf(challenge, model.info);
    if (score.status !== 'solved') return showScore(score, model);
    bestScore(challenge, score.faults);
    const address = await solutionAddress(challenge, model.info);
    // The player may have left in the meantime.
    if (page.isConnected) location.assign(address);
  };
  const onCheck = (): void =>
    void check().catch((error: unknown) => replaceChildren(result, reasonOf(error)));
  const hints = challenge.hints.map((hint, at) =>
    h('details', {}, h('summary', {}, t`Hint ${at + 1}`), h('p', {}, translated(hint))),
  );
  const next = challenges[challenges.indexOf(challenge) + 1];
  const onward =
    next === undefined
      ? h('a', { class: 'primary', href: '#challenges' }, t`All challenges`)
      : h('a', { class: 'primary', href: `#challenge=${next.id}` }, t`Next challenge`);
  side.prepend(
    h(
      'section',
      { class: 'bug-panel challenge', 'aria-labelledby': 'challenge-title', tabindex: 0 },
      h(
        'p',
        { class: 'lesson-where' },
        h('a', { href: '#challenges' }, t`Challenges`),
        ' \u203a ',
        t`${challenges.indexOf(challenge) + 1} of ${challenges.length}`,
      ),
      h('h2', { id: 'challenge-title' }, translated(challenge.title)),
      h('p', {}, translated(challenge.task)),
      isSolved ? result : h('p', {}, t`Property to violate: `, h('code', {}, challenge.goal)),
      used,
      h(
        'div',
        { class: 'challenge-buttons' },
        session.live
          ? h('button', { type: 'button', class: 'primary', onclick: onCheck }, t`Check my attempt`)
          : null,
        isSolved ? onward : null,
        h(
          'a',
          { class: 'plain', href: `#challenge=${challenge.id}` },
          session.live || Number.isFinite(bestScore(challenge)) ? t`Start again` : t`Try it yourself`,
        ),
      ),
      ...(isSolved ? [] : [result, ...hints]),
    ),
  );
  page.classList.add('with-bug-panel', 'in-challenge');
  document.title = `${translated(challenge.title)} \u00b7 detcd`;
  let isViolated = false;
  session.onChange((change) => {
    if (change !== 'model') return;
    showFaults();
    // Invariants are checked while the run is live, so the player need not ask.
    const wasViolated = isViolated;
    // An action in the past can undo the violation.
    isViolated = session.model.info.verdict.violations.some(({ id }) => id === challenge.goal);
    if (isViolated && !wasViolated) onCheck();
  });
  showFaults();
  if (finalScore !== null) showScore(finalScore, session.model);
  const staged = stageChallengeOf(challenge, session.model, finalScore);
  setStage({ plain: null, pair: null, step: () => undefined, challenge: staged }, isSolved);
}
