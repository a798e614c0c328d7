/**
 * The timeline's legend. It lists the kinds of mark that the current frame has, and the help lists them all.
 */
import { h, svg } from '../drawing/dom.ts';
import type { LegendKey } from '../drawing/legend_keys.ts';
import type { Session } from '../drawing/session.ts';
import type { Timeline } from '../drawing/timeline.ts';
import { t } from '../model/text.ts';

type LegendEntry = readonly [label: string, ...mark: Element[]];

const markWidth = 22;

function rect(y: number, height: number, name: string): Element {
  return svg('rect', { x: 1, y, width: 20, height, rx: 2, class: name });
}

function path(d: string, name: string): Element {
  return svg('path', { d, class: name });
}

function arrow(group: string, isOpen = false): Element[] {
  return [
    path('M1 8 H15', `stroke group-${group}`),
    path('M21 8 L14 4.5 L14 11.5 Z', `${isOpen ? 'stroke open' : 'fill'} group-${group}`),
  ];
}

const cross = 'M7 4 L15 12 M15 4 L7 12';
const triangle = 'M7 4 H15 L11 12 Z';
const ramp = 'M1 14 L20 3 V14';

function loss(name: string): Element[] {
  return [path('M7 3 H15 V11 H11.5 V15 H10.5 V11 H7 Z', name), path('M8.5 7 H13.5', 'loss-bar')];
}

/** Returns the entries in the order of the lanes. */
function entries(): Record<LegendKey, LegendEntry> {
  return {
    faultWindow: [t`the fault must land here`, rect(1, 14, 'fault-window')],
    activeFault: [t`active fault`, rect(1, 14, 'fill active-fault')],
    outage: [t`outage`, path('M2 4 V12 M2 8 H20 M20 4 V12', 'stroke fault')],
    failed: [t`failed operation`, path('M8 5 L14 11 M14 5 L8 11', 'stroke thin fault')],
    running: [t`running`, rect(5, 6, 'fill running')],
    leader: [t`leader`, rect(2, 12, 'leader-band')],
    candidate: [t`candidate`, rect(4, 8, 'candidate-band')],
    follower: [t`follower`, rect(6, 4, 'fill running')],
    partitioned: [t`partitioned`, rect(1, 14, 'fill partitioned')],
    paused: [t`paused`, rect(2, 12, 'paused')],
    down: [t`down`, rect(2, 12, 'gap'), path(cross, 'stroke fault thick')],
    stopped: [t`stopped`, path('M11 2 V14', 'stroke thick disk')],
    log: [t`log line`, path('M8 4 V12 M14 4 V12', 'stroke thin group-client')],
    serviceEvent: [t`service event`, path('M11 4 L15 8 L11 12 L7 8 Z', 'fill place')],
    snapshotMark: [t`snapshot sent, saved or installed`, path(triangle, 'fill group-snapshot')],
    diskFault: [t`disk fault`, path(triangle, 'fill disk-fault')],
    lyingDisk: [t`fsync lies`, path('M1 13 H21', 'lying-disk')],
    lostEntries: [t`lost entries`, ...loss('lost-entries')],
    overwrittenEntries: [t`overwritten entries`, ...loss('overwritten-entries')],
    logLag: [t`log lag`, path(ramp, 'lag of-log')],
    diskLag: [t`disk lag`, path(ramp, 'lag of-disk')],
    appliedLag: [t`apply lag`, path(ramp, 'lag of-store')],
    served: [t`served`, rect(6, 4, 'fill succeeded')],
    unserved: [t`not served`, rect(3, 10, 'fill fault pale'), rect(6, 4, 'fill fault')],
    call: [t`call`, rect(3, 10, 'fill group-client')],
    write: [t`write`, rect(3, 10, 'fill group-client')],
    get: [t`read`, rect(3, 10, 'fill group-client pale')],
    rejected: [t`rejected`, rect(3, 10, 'fill group-client pale paler')],
    unknown: [t`unknown`, path('M21 3 H2 V13 H21', 'stroke dashed group-client')],
    illegal: [t`illegal`, rect(3, 10, 'illegal-box')],
    linearizationPoint: [t`linearization point`, path('M11 1 V15', 'stroke place')],
    watched: [t`watch event`, svg('circle', { cx: 11, cy: 8, r: 2, class: 'fill group-read' })],
    message: [t`message`, ...arrow('append')],
    append: [t`append`, ...arrow('append')],
    vote: [t`vote`, ...arrow('vote')],
    preVote: [t`pre-vote`, path('M1 8 H21', 'stroke dashed group-vote')],
    snapshot: [t`snapshot`, ...arrow('snapshot')],
    read: [t`read index`, ...arrow('read')],
    client: [t`client`, ...arrow('client')],
    heartbeat: [t`heartbeat`, ...arrow('heartbeat')],
    response: [t`response`, ...arrow('append', true)],
    lost: [t`lost`, path('M0 8 H11', 'stroke group-append'), path(cross, 'stroke fault thick')],
    dropped: [t`lost message`, path('M8 5 L14 11 M14 5 L8 11', 'stroke thin fault')],
    copy: [t`second copy`, path('M1 8 H21', 'stroke dotted group-append')],
    peer: [t`peer request`, svg('circle', { cx: 11, cy: 8, r: 2.5, class: 'stroke thin disk' })],
    fsync: [
      t`fsync`,
      path('M2 4 V12 M2 8 H17', 'stroke disk'),
      svg('circle', { cx: 17, cy: 8, r: 3.4, class: 'fill disk' }),
    ],
    falseSync: [
      t`false fsync`,
      path('M2 4 V12 M2 8 H14', 'stroke disk'),
      svg('circle', { cx: 17, cy: 8, r: 3, class: 'stroke false-sync' }),
    ],
  };
}

function items(list: readonly LegendEntry[]): HTMLElement[] {
  return list.map(([label, ...mark]) =>
    h('li', {}, svg('svg', { width: markWidth, height: 16, 'aria-hidden': 'true' }, ...mark), label),
  );
}

const entriesOf = (drawn: ReadonlySet<LegendKey>): LegendEntry[] =>
  Object.entries(entries()).flatMap(([key, entry]) => (drawn.has(key as LegendKey) ? [entry] : []));

const paintProperties = ['fill', 'fill-opacity', 'opacity', 'stroke', 'stroke-width', 'stroke-dasharray'];

/** Returns the entries for an exported picture. A mark is SVG markup that needs no style sheet. */
export function standaloneLegend(drawn: ReadonlySet<LegendKey>): { label: string; mark: string }[] {
  const list = entriesOf(drawn);
  const shapes = list.flatMap(([, ...mark]) => mark);
  const holder = document.body.appendChild(svg('svg', { display: 'none' }, ...shapes));
  for (const shape of shapes) {
    const style = getComputedStyle(shape);
    for (const name of paintProperties) shape.setAttribute(name, style.getPropertyValue(name));
  }
  holder.remove();
  return list.map(([label, ...mark]) => ({ label, mark: mark.map(({ outerHTML }) => outerHTML).join('') }));
}

/** Renders every entry. */
export function fullLegend(): HTMLElement {
  return h('ul', { class: 'legend', 'aria-label': t`Legend` }, ...items(Object.values(entries())));
}

/** Renders the legend of a timeline, and updates it after each frame. */
export function legend(session: Session, timeline: Timeline): HTMLElement {
  const list = h('ul', { class: 'legend', 'aria-label': t`Legend` });
  let [shown, width] = ['', 0];
  session.onChange((change) => {
    if (change !== 'drawn' || timeline.frame === null) return;
    if (timeline.width !== width) list.style.minHeight = '';
    ({ width } = timeline);
    const { drawn } = timeline.frame;
    const signature = [...drawn].sort().join();
    if (signature === shown) return;
    shown = signature;
    list.replaceChildren(...items(entriesOf(drawn)));
    // It only grows, or the lanes would move whenever the entries change.
    list.style.minHeight = `${list.offsetHeight}px`;
  });
  return list;
}
