/** The switch for what the lanes below the machines show. */
import { Kind } from '../../sim/trace/kinds.ts';
import { h } from '../drawing/dom.ts';
import { lowerLaneNames, type LowerLanes, lowerLanes } from '../drawing/rows.ts';
import type { Session } from '../drawing/session.ts';
import { hasEtcdClients } from '../model/lanes.ts';
import { translatable, t, translated } from '../model/text.ts';

const labels: Readonly<Record<LowerLanes, string>> = {
  clients: translatable('by client'),
  keys: translatable('by key'),
  watches: translatable('watches'),
};

/**
 * Returns the available choices for the lanes below the machines. A choice is offered only if the run has
 * something to show for it.
 */
function choicesOf({ model }: Session): readonly LowerLanes[] {
  const watched = model.rare.get(-1)?.watched.refs.some((event) => model.trace.kinds[event] === Kind.watched);
  const hasKeys =
    hasEtcdClients(model.info.lanes) || (model.clients.length > 0 && lowerLanes(model, 'keys').length > 0);
  return lowerLaneNames.filter((name) => ({ clients: true, keys: hasKeys, watches: watched === true })[name]);
}

export function nextLanes(session: Session): LowerLanes {
  const choices = choicesOf(session);
  return choices[(choices.indexOf(session.lowerLanes) + 1) % choices.length] ?? 'clients';
}

/** Renders the switch between operations by client, operations by key, and watches. */
export function laneChoice(session: Session): HTMLElement {
  const buttons = choicesOf(session).map((name) =>
    h(
      'button',
      { type: 'button', class: 'plain', onclick: () => session.showLanes(name) },
      translated(labels[name]),
    ),
  );
  const update = (): void => {
    choicesOf(session).forEach((name, i) => {
      buttons[i]?.setAttribute('aria-pressed', String(session.lowerLanes === name));
    });
  };
  session.onChange((change) => {
    if (change === 'lanes') update();
  });
  update();
  return h(
    'div',
    {
      class: 'lane-choice choices',
      role: 'group',
      hidden: buttons.length < 2,
      'aria-label': t`Lanes below the members (K)`,
    },
    h('span', { class: 'quiet' }, t`lanes`),
    ...buttons,
  );
}

/** Returns the screen reader announcement for the current choice. */
export function describeLanes({ model, lowerLanes: shown }: Session): string {
  const count = lowerLanes(model, shown).length;
  if (shown === 'watches') return t`${count} clients\u2019 watches: revision over time`;
  return shown === 'keys' ? t`Operations by key, on ${count} lanes` : t`Operations by client, ${count} lanes`;
}
