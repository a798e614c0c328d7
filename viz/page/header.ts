/** The header above the timeline. */
import { type VerdictName, verdictNameOf } from '../../sim/trace/run_info.ts';
import { button, h, svg } from '../drawing/dom.ts';
import type { Session } from '../drawing/session.ts';
import { sourceOf } from '../model/run_source.ts';
import { t, translated } from '../model/text.ts';
import { hasOnlyKnownFailures } from '../../sim/trace/known_failure.ts';
import { seedControl } from './seed_control.ts';

interface HeaderActions {
  readonly toggleTheme: () => void;
  readonly help: () => void;
  readonly open: () => void;
  readonly table: () => void;
  readonly compare: () => void;
  readonly forks: () => void;
  readonly exporting: () => void;
  readonly copyLink: () => void;
  readonly share: () => void;
}

/** Renders the scenario's name and description, the run's seed and verdict, and the toolbar. */
export function header(session: Session, actions: HeaderActions, search: HTMLElement): HTMLElement {
  const { info } = session.model;
  return h(
    'header',
    { class: 'top' },
    logo(),
    h(
      'div',
      { class: 'run-name' },
      h('h1', {}, info.explanation?.test ?? info.scenario),
      h('p', {}, translated(info.description)),
    ),
    seedControl(info.seed, session.live || sourceOf(new URL(location.href), document).kind === 'live'),
    verdict(session),
    search,
    h(
      'div',
      { class: 'buttons' },
      ...toolMenu(actions),
      languageSwitch(),
      button('\u25d0', t`Light or dark (T)`, actions.toggleTheme, 'plain for-all'),
    ),
  );
}

/** Renders the button and the popover of the tools that most visits do not need. */
function toolMenu(actions: HeaderActions): HTMLElement[] {
  const tools = [
    [t`Table of events`, 'B', actions.table],
    [t`Compare with another trace`, 'D', actions.compare],
    [t`Runs and forks`, 'R', actions.forks],
    [t`Copy a link to this view`, 'L', actions.copyLink],
    [t`Share: a link, or a figure for your page`, undefined, actions.share],
    [t`Open another trace`, 'O', actions.open],
    [t`Save a picture, the trace or a page`, 'X', actions.exporting],
    [t`Keys and legend`, '?', actions.help],
  ] as const;
  const opener = h('button', { type: 'button', class: 'plain tools', popovertarget: 'tool-menu' }, t`Tools`);
  const menu = h('div', {
    id: 'tool-menu',
    class: 'tool-menu',
    popover: 'auto',
    role: 'group',
    'aria-label': t`Tools`,
  });
  const items = tools.map(([label, key, act], at) => {
    const onclick = (): void => {
      menu.hidePopover();
      act();
    };
    return h(
      'button',
      { type: 'button', 'aria-keyshortcuts': key, autofocus: at === 0, onclick },
      label,
      key && h('kbd', { 'aria-hidden': 'true' }, key),
    );
  });
  menu.append(...items);
  menu.addEventListener('beforetoggle', () => {
    const { bottom, right } = opener.getBoundingClientRect();
    menu.style.top = `${bottom + 4}px`;
    menu.style.setProperty('--opener-right', `${right}px`);
  });
  menu.addEventListener('keydown', (event) => {
    const step = event.key === 'ArrowDown' ? 1 : event.key === 'ArrowUp' ? -1 : 0;
    if (step !== 0)
      items.at((items.indexOf(event.target as HTMLButtonElement) + step) % items.length)?.focus();
    // The timeline's shortcuts must not take the keys that move within the menu or close it.
    if (step !== 0 || event.key === 'Escape') event.stopPropagation();
    else if (tools.some(([, key]) => key === event.key.toUpperCase())) menu.hidePopover();
  });
  return [opener, menu];
}

function verdict(session: Session): HTMLElement {
  if (session.live) return liveVerdict(session);
  const { verdict: found } = session.model.info;
  const name = verdictNameOf(found);
  if (name === 'failed') {
    const [first, ...others] = new Set(found.violations.map((violation) => violation.id));
    const more = others.length > 0 ? ` + ${others.length}` : '';
    return verdictPill(name, '\u2717', t`failed: ${first}${more}`);
  }
  if (name === 'inconclusive') return verdictPill(name, '?', t`inconclusive`);
  if (hasOnlyKnownFailures(found)) return verdictPill('passed', '\u2713', t`passed with a known failure`);
  const notGuaranteed = found.checks.filter((check) => check.status === 'not guaranteed').length;
  const label = notGuaranteed > 0 ? t`passed; ${notGuaranteed} not guaranteed` : t`passed`;
  return verdictPill('passed', '\u2713', label);
}

/** Shows the first violation of a live run as soon as it has one. */
function liveVerdict(session: Session): HTMLElement {
  const firstId = (): string | undefined => session.model.info.verdict.violations[0]?.id;
  const pillOf = (id: string | undefined): HTMLElement =>
    id === undefined
      ? verdictPill('pending', '\u25cf', t`live: not checked yet`)
      : verdictPill('failed', '\u2717', t`failed: ${id}`);
  let [shownId, pill] = [firstId(), pillOf(firstId())];
  session.onChange((change) => {
    if (change !== 'model' || firstId() === shownId) return;
    const before = pill;
    [shownId, pill] = [firstId(), pillOf(firstId())];
    before.replaceWith(pill);
  });
  return pill;
}

function verdictPill(kind: VerdictName | 'pending', mark: string, label: string): HTMLElement {
  return h(
    'div',
    { class: `verdict ${kind}`, title: label },
    h('span', { 'aria-hidden': 'true' }, mark),
    h('span', {}, label),
  );
}

/** A button that switches to the other language, labelled in that language. app.ts handles its event. */
export function languageSwitch(): HTMLElement {
  const [lang, name] = document.documentElement.lang === 'en' ? ['zh', '中文'] : ['en', 'English'];
  const onclick = (): void => void dispatchEvent(new CustomEvent('language', { detail: lang }));
  return h('button', { type: 'button', class: 'plain language for-all', lang, onclick }, name);
}

export function logo(): HTMLElement {
  const mark = svg('svg', { viewBox: '0 0 32 32', width: 30, height: 30, 'aria-hidden': 'true' });
  mark.append(
    svg('rect', { x: 2, y: 5, width: 28, height: 5, rx: 2.5, class: 'logo-a' }),
    svg('rect', { x: 8, y: 13.5, width: 22, height: 5, rx: 2.5, class: 'logo-b' }),
    svg('rect', { x: 2, y: 22, width: 17, height: 5, rx: 2.5, class: 'logo-a' }),
    svg('path', { d: 'M6 10 L12 22', class: 'logo-line' }),
  );
  const element = h('span', { class: 'logo' }, h('b', {}, 'detcd'));
  element.prepend(mark);
  return element;
}
