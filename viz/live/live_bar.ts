/** The control bar of a live run, and its announcements. */
import { formatShortDuration } from '../../sim/faults/fault.ts';
import { viewedMachinesMax } from '../../sim/trace/machine_view.ts';
import { h } from '../drawing/dom.ts';
import { pageAddress, withParams } from '../model/address.ts';
import { isEtcdMember } from '../model/lanes.ts';
import { leaderOf } from '../model/members.ts';
import type { RunModel } from '../model/run_model.ts';
import { linkParams } from '../model/run_source.ts';
import { t, translatedMessage } from '../model/text.ts';
import { shapeOf } from './acts.ts';
import { type LiveRun, speeds, speedText } from './live_run.ts';

interface LiveBarActions {
  /** Opens the action menu. */
  readonly act: () => void;
  /** Opens the request form. */
  readonly request: () => void;
  /** Opens the view inside a member. */
  readonly inside: () => void;
  /** Ends the live run, checks it and shows it as a recorded run. */
  readonly finish: () => void;
}

/** Renders a live run's controls, its current time and its first violation. */
export function liveBar(live: LiveRun, actions: LiveBarActions, closed: AbortSignal): HTMLElement {
  const go = h('button', { type: 'button', class: 'live-go' });
  const mark = h('span', { class: 'live-mark' });
  const now = h('b', { class: 'live-now' });
  const message = h('span', { class: 'live-status', role: 'status' });
  const select = h(
    'select',
    { 'aria-label': t`Speed` },
    ...speeds.map((speed) => h('option', { value: speed }, speedText(speed))),
  );
  select.value = String(live.speed);
  select.addEventListener('change', () => live.setSpeed(Number(select.value)));
  go.addEventListener('click', () => toggle(live));
  const step = button(
    t`Step`,
    t`Advance to the next event (Y)`,
    () => void live.advanceTo(Number.MAX_SAFE_INTEGER, 'event'),
  );
  const act = button(t`Inject fault \u2026`, t`Crash, partition, slow down \u2026 (A)`, actions.act);
  const request = button(
    t`Put, get \u2026`,
    t`Send a client request: put, get, watch, lease (P)`,
    actions.request,
  );
  const finish = button(t`Finish and check`, t`End the run here and check every property`, actions.finish);
  const inside = button(
    t`Inside \u2026`,
    t`Look inside a member: its log, its store and its disk`,
    actions.inside,
  );
  inside.hidden = !live.model.info.lanes.some(isEtcdMember);
  request.hidden = !shapeOf(live.model.info.lanes).hasEtcdClients;
  request.classList.add('live-request');
  inside.classList.add('live-inside');
  finish.classList.add('live-finish');
  const render = (): void => {
    go.textContent = live.running ? t`Pause` : t`Resume`;
    go.disabled = live.over;
    step.disabled = live.running || live.over;
    mark.textContent = live.canAdvance ? t`live` : t`ended`;
    now.textContent = formatShortDuration(live.nowNs);
    const state = describeLiveState(live);
    if (message.textContent !== state) message.textContent = state;
    message.classList.toggle('is-violation', live.canAdvance);
  };
  live.onChange(render, closed);
  render();
  return h(
    'section',
    { class: 'live-bar', 'aria-label': t`Live run` },
    mark,
    go,
    step,
    select,
    now,
    message,
    ...sizeControl(live),
    request,
    act,
    inside,
    finish,
  );
}

/** Returns the control that starts a cluster of another size. A scenario has its own size, and gets none. */
function sizeControl({ model }: LiveRun): HTMLElement[] {
  if (linkParams(new URL(location.href)).has('scenario')) return [];
  const sizes = Array.from({ length: viewedMachinesMax }, (_, at) => at + 1);
  const select = h(
    'select',
    { class: 'live-size', 'aria-label': t`Members`, title: t`Start a new cluster of this size` },
    ...[...new Set([...sizes, model.members.length])].map((size) =>
      h('option', { value: size, selected: size === model.members.length }, t`${size} members`),
    ),
  );
  select.addEventListener('change', () => {
    pageAddress.flush();
    location.assign(withParams(new URL(location.href), { members: select.value, acts: null, now: null }));
  });
  return [select];
}

/** Pauses or resumes a live run on its timeline. */
export function toggle(live: LiveRun): void {
  if (live.running) live.pause();
  else live.go();
}

/** Describes the end of a run. The user can still act at any earlier moment. */
export function describeEnd({ nowNs }: LiveRun): string {
  return t`The run has ended at ${formatShortDuration(nowNs)}. Go back in time to change it, or finish it.`;
}

function describeLiveState(live: LiveRun): string {
  if (live.errorMessage !== '') return live.errorMessage;
  const lines = live.over ? [describeEnd(live)] : [];
  const [broken] = live.model.info.verdict.violations;
  if (broken === undefined) return lines.join('');
  const { id, location, details } = broken;
  const place = location === undefined ? '' : ` (${location.file}:${location.line})`;
  const rules = details.filter(({ role }) => role === 'rule').map(translatedMessage);
  return [t`${id} violated: ${translatedMessage(broken)}` + place, ...rules, ...lines].join('\n');
}

function button(text: string, label: string, act: () => void): HTMLButtonElement {
  return h('button', { type: 'button', class: 'plain', title: label, onclick: act }, text);
}

/** Returns a screen reader announcement for a new violation or a leader change, or ''. */
export function liveNews(before: RunModel, after: RunModel): string {
  const [broken] = after.info.verdict.violations.slice(before.info.verdict.violations.length);
  if (broken !== undefined) return t`${broken.id} violated: ${translatedMessage(broken)}`;
  const [old, now] = [leaderOf(before), leaderOf(after)];
  if (now === null) return old === null ? '' : t`There is no leader`;
  if (now.member === old?.member && now.term === old.term) return '';
  return t`${after.info.lanes[now.member]?.name} leads in term ${now.term}`;
}
