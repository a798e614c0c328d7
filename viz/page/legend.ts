/** The timeline's legend. It lists only what the run's machines and clients can draw. */
import { argument } from '../../sim/trace/kinds.ts';
import { h, svg } from '../drawing/dom.ts';
import { hasEtcdClients, isEtcdMember } from '../model/lanes.ts';
import { hasRoles, Role } from '../model/members.ts';
import { groupNames } from '../model/messages.ts';
import { isWrite } from '../model/operations.ts';
import { hasElections, type RunModel } from '../model/run_model.ts';
import { t, translated } from '../model/text.ts';
import { eventsOf } from '../model/trace.ts';

interface LegendEntry {
  readonly label: string;
  readonly mark: readonly Element[];
}

const markWidth = 30;

function entry(label: string, ...mark: readonly Element[]): LegendEntry {
  return { label, mark };
}

function rect(y: number, height: number, name: string): Element {
  return svg('rect', { x: 1, y, width: 28, height, rx: 2, class: name });
}

/**
 * Draws the legend's sample of a role's band. It uses three different colours, because on the timeline the
 * colour shows the term and not the role.
 */
function inTerms(y: number, height: number, name: string): Element[] {
  return [0, 1, 2].map((term) =>
    svg('rect', {
      x: 1 + 9.5 * term,
      y,
      width: 9,
      height,
      rx: 1,
      class: name,
      style: `--term: var(--term-${term})`,
    }),
  );
}

function arrow(name: string, open: boolean): Element[] {
  return [
    svg('path', { d: 'M2 8 H22', class: `stroke ${name}` }),
    svg('path', { d: 'M28 8 L20 4 L20 12 Z', class: open ? `stroke open ${name}` : `fill ${name}` }),
  ];
}

const crossPath = 'M11 4 L19 12 M19 4 L11 12';

/** The timeline shows the `common` entries, and the help dialog shows `all`. */
type LegendExtent = 'common' | 'all';

/** Renders the legend of a run. */
export function legend(model: RunModel, extent: LegendExtent): HTMLElement {
  const isEtcd = model.machines.every(isEtcdMember);
  const members = extent === 'all' ? t`members, in the colour of their term` : t`members`;
  return h(
    'div',
    { class: 'legend', role: 'group', 'aria-label': t`Legend` },
    group(isEtcd ? members : t`machines`, machineEntries(model, extent)),
    group(t`operations`, operationEntries(model)),
    group(t`messages`, messageEntries(model, extent)),
  );
}

const when = (condition: boolean, ...entries: readonly LegendEntry[]): readonly LegendEntry[] =>
  condition ? entries : [];

function machineEntries(model: RunModel, extent: LegendExtent): LegendEntry[] {
  const lives = [...model.lives.values()];
  const hasRaft = model.members.length > 0;
  const hasCandidates =
    hasRaft || lives.some(({ roles }) => roles.some(({ role }) => role === Role.candidate));
  const hasPrograms = model.machines.some(
    (lane) => !isEtcdMember(lane) && !hasRoles(model.lives.get(lane.id)),
  );
  return [
    ...when(hasPrograms, entry(t`running`, rect(6, 4, 'fill group-heartbeat pale'))),
    ...when(hasElections(model), entry(t`leader`, ...inTerms(2, 12, 'term-solid'))),
    ...when(hasCandidates, entry(t`candidate`, ...inTerms(4, 8, 'term-hatch'))),
    ...when(hasElections(model), entry(t`follower`, ...inTerms(6, 4, 'term-pale'))),
    ...when(extent === 'all', entry(t`paused`, rect(2, 12, 'paused'))),
    ...when(
      model.machines.length > 0,
      entry(t`down`, rect(2, 12, 'gap'), svg('path', { d: crossPath, class: 'stroke fault thick' })),
    ),
  ];
}

function operationEntries({ clients, operations, info, trace }: RunModel): LegendEntry[] {
  const unknown = entry(
    t`unknown`,
    svg('path', { d: 'M28 3 H2 V13 H28', class: 'stroke dashed group-client' }),
  );
  const solid = rect(3, 10, 'fill group-client');
  if (clients.length === 0) return operations.length === 0 ? [] : [entry(t`call`, solid), unknown];
  const hasGets = eventsOf(trace, 'invoke').some(
    (event) => !isWrite({ kind: trace.arg(event, argument('invoke', 'operationKind')) }),
  );
  const hasReads = hasEtcdClients(info.lanes) || info.linearizations.length > 0 || hasGets;
  return [
    entry(hasReads ? t`write` : t`call`, solid),
    ...when(hasReads, entry(t`read`, rect(3, 10, 'fill group-client pale'))),
    unknown,
    entry(t`illegal`, rect(3, 10, 'illegal-box')),
    ...when(hasReads, entry(t`linearization point`, svg('path', { d: 'M15 1 V15', class: 'stroke place' }))),
  ];
}

function messageEntries({ members, clients, trace }: RunModel, extent: LegendExtent): LegendEntry[] {
  const hasRaft = members.length > 0;
  const hasSyncs = hasRaft || eventsOf(trace, 'syncStart').length > 0;
  return [
    ...when(hasRaft, ...groupNames.map((name) => entry(translated(name), ...arrow(`group-${name}`, false)))),
    ...when(!hasRaft, entry(t`message`, ...arrow('group-append', false))),
    ...when(!hasRaft && clients.length > 0, entry(t`client`, ...arrow('group-client', false))),
    ...when(hasRaft, entry(t`response`, ...arrow('group-append', true))),
    entry(
      t`lost`,
      svg('path', { d: 'M2 8 H15', class: 'stroke group-append' }),
      svg('path', { d: crossPath, class: 'stroke fault thick' }),
    ),
    ...when(
      hasSyncs,
      entry(
        t`fsync`,
        svg('path', { d: 'M3 4 V12 M3 8 H24', class: 'stroke disk' }),
        svg('circle', { cx: 25, cy: 8, r: 3.4, class: 'fill disk' }),
      ),
    ),
    ...when(
      hasRaft && extent === 'all',
      entry(t`pre-vote`, svg('path', { d: 'M2 8 H28', class: 'stroke dashed group-vote' })),
    ),
    ...when(
      extent === 'all',
      entry(t`second copy`, svg('path', { d: 'M2 8 H28', class: 'stroke dotted group-append' })),
    ),
  ];
}

function group(name: string, entries: readonly LegendEntry[]): HTMLElement | null {
  if (entries.length === 0) return null;
  const list = h(
    'ul',
    {},
    ...entries.map(({ label, mark }) => {
      const picture = svg(
        'svg',
        { width: markWidth, height: 16, viewBox: `0 0 ${markWidth} 16`, 'aria-hidden': 'true' },
        ...mark,
      );
      const item = h('li', {}, label);
      item.prepend(picture);
      return item;
    }),
  );
  return h('div', { class: 'legend-group' }, h('span', { class: 'legend-name' }, name), list);
}
