/** The inspector's sections on the selected event's machine: its state, its log and its disk. */
import { formatVirtualTime } from '../../sim/base/format_values.ts';
import type { Lane, LaneId } from '../../sim/base/lane.ts';
import type { MemberState } from '../../sim/trace/facts/facts.ts';
import { type DiskState, type FileState, readDisk } from '../../sim/trace/facts/files.ts';
import { h } from '../drawing/dom.ts';
import { facts, section } from '../drawing/parts.ts';
import type { Session } from '../drawing/session.ts';
import { describeGap, laneName } from '../model/describe_event.ts';
import { describeDurability, describeEntries } from '../model/describe_log.ts';
import { isEtcdMember } from '../model/lanes.ts';
import {
  arrivalOf,
  type Durability,
  type LogEntry,
  lostEntries,
  newestEntries,
  openLossAt,
} from '../model/member_log.ts';
import type { RunModel } from '../model/run_model.ts';
import { formatCount, plainName, t, translatable, translated } from '../model/text.ts';

/** Reading a disk takes a pass over the trace, so it waits until an event has stayed selected this long. */
const restMs = 80;
const entriesMax = 24;
const lostEntriesMax = 12;

/** Returns no sections for an event that is not on a machine's lane. */
export function machineSections(
  { model }: Session,
  event: number,
  go: (event: number) => void,
): HTMLElement[] {
  const machine = model.machines.find(({ id }) => id === model.trace.lanes[event]);
  if (machine === undefined || !model.lives.has(machine.id)) return [];
  const state = model.facts.stateAt(machine.id, event);
  const storage = h('div', { class: 'storage' });
  setTimeout(() => {
    if (!storage.isConnected) return;
    if (isEtcdMember(machine)) storage.append(logSection(model, machine.id, event, go));
    storage.append(diskSection(readDisk(model.trace, machine.id, event), state));
  }, restMs);
  return [section(t`${machine.name} at this moment`, facts(stateRows(model, machine, event))), storage];
}

/** Returns the names and values of a machine's state right after an event. */
export function stateRows(model: RunModel, machine: Lane, event: number): [string, string][] {
  const state = model.facts.stateAt(machine.id, event);
  const { status, role, term, leader } = state;
  const gap = model.lives.get(machine.id)?.gaps.findLast((each) => each.event <= event);
  const rows: [string, string][] = [];
  if (status === 'notStarted') return [[t`state`, t`not started`]];
  if (status !== 'up' && gap !== undefined) rows.push([t`state`, describeGap(model, machine.id, gap)]);
  else if (role === null) rows.push([t`state`, t`running`]);
  if (role !== null) {
    rows.push([t`role`, translated(plainName(role))]);
    if (isEtcdMember(machine) || term !== 0)
      rows.push([isEtcdMember(machine) || machine.hasTerms === true ? t`term` : t`epoch`, String(term)]);
    rows.push([t`leader`, leader === null || leader === 0 ? t`unknown` : laneName(model, leader)]);
  }
  if (!isEtcdMember(machine)) return rows;
  const positions: [string, number | null][] = [
    [t`last index`, state.lastIndex],
    [t`synced up to`, state.synced],
    [t`durable up to`, state.durable],
  ];
  if (status !== 'down')
    positions.push(
      [t`commit index`, state.commit],
      [t`applied index`, state.applied],
      [t`revision`, state.revision],
    );
  return [
    ...rows,
    ...positions.map(([name, value]): [string, string] => [name, String(value ?? t`unknown`)]),
  ];
}

// --- The log

const durabilityLabels: Readonly<Record<Durability, string>> = {
  durable: translatable('durable'),
  falselySynced: translatable('synced, but not durable'),
  unsynced: translatable('not synced'),
  lost: translatable('lost'),
  unknown: translatable('durability unknown'),
};

/** Shows the tail of a member's log, followed by the entries that it has lost. */
function logSection(model: RunModel, lane: LaneId, event: number, go: (event: number) => void): HTMLElement {
  const state = model.facts.stateAt(lane, event);
  const entries = newestEntries(state, entriesMax);
  if (entries === null)
    return section(t`Log`, h('p', { class: 'quiet' }, t`The trace does not record its log at this moment.`));
  const loss = openLossAt(model, lane, event);
  const [next, durable] = [(state.lastIndex ?? 0) + 1, state.durable ?? Infinity];
  const cells = entries.map((entry) => cell(entry, state, () => go(arrivalOf(model, lane, entry, event))));
  const notes = [h('p', { class: durable < next - 1 ? 'at-risk' : 'quiet' }, describeDurability(state))];
  if (loss !== undefined) {
    const lost = lostEntries(loss, next, next + lostEntriesMax - 1);
    cells.push(...lost.map((entry) => cell(entry, state, () => go(loss.event))));
    const text = t`It lost ${describeEntries(loss.firstIndex, loss.lastIndex)} at ${formatVirtualTime(loss.atNs)}.`;
    notes.unshift(h('p', { class: 'at-risk' }, text));
  }
  if (cells.length === 0) return section(t`Log`, h('p', { class: 'quiet' }, t`no entries in the trace yet`));
  return section(t`Log, its last entries`, h('div', { class: 'log-cells' }, ...cells), ...notes);
}

function cell({ index, term, durability }: LogEntry, state: MemberState, go: () => void): HTMLElement {
  const commit = durability === 'lost' ? null : state.commit;
  const isCommitted = index <= (commit ?? 0);
  const progress = index <= (state.applied ?? 0) ? t`applied` : isCommitted ? t`committed` : t`not committed`;
  const words = [translated(durabilityLabels[durability]), ...(commit === null ? [] : [progress])];
  const text = t`entry ${index}, term ${term ?? t`unknown`}: ${words.join(', ')}`;
  return h(
    'button',
    {
      type: 'button',
      class: `log-cell ${isCommitted ? 'committed' : ''}`,
      'data-durability': durability,
      title: text,
      'aria-label': text,
      onclick: go,
    },
    h('span', {}, String(index % 1000)),
  );
}

// --- The disk

const bytesText = (bytes: number): string =>
  bytes >= 10_000 ? `${(bytes / 1000).toFixed(0)} kB` : `${formatCount(bytes)} B`;

/** Says what a power loss could take from a disk. */
export function describeDisk({ files, volatileNames }: DiskState): string[] {
  const exposed = files.filter(({ volatileBytes }) => (volatileBytes ?? 0) > 0);
  const bytes = exposed.reduce((sum, { volatileBytes }) => sum + (volatileBytes ?? 0), 0);
  const damaged = files.filter(({ volatileBytes }) => volatileBytes === null).length;
  return [
    ...(bytes > 0 ? [t`A power loss now could lose ${bytesText(bytes)} in ${exposed.length} files.`] : []),
    ...(volatileNames > 0 ? [t`${volatileNames} renames or removals await a sync of their directory.`] : []),
    ...(damaged > 0 ? [t`A disk fault has hit ${damaged} files.`] : []),
  ];
}

function diskSection(disk: DiskState, { isDiskLying }: MemberState): HTMLElement {
  const risks = describeDisk(disk);
  const lie = isDiskLying ? [t`Its fsync reports success without persisting anything.`] : [];
  return section(
    t`Disk`,
    ...[...lie, ...risks].map((text) => h('p', { class: 'at-risk' }, text)),
    risks.length > 0 || disk.files.length === 0
      ? null
      : h('p', {}, t`No write is waiting to reach the disk.`),
    disk.files.length === 0
      ? h('p', { class: 'quiet' }, t`no files`)
      : h('ul', { class: 'files' }, ...disk.files.map(fileRow)),
  );
}

function describeFile({ bytes, volatileBytes, syncingBytes, falselySyncedBytes }: FileState): string {
  if (volatileBytes === null) return t`durability unknown`;
  if (volatileBytes === 0) return bytes === null ? t`a power loss may have cut it` : t`durable`;
  if (falselySyncedBytes > 0)
    return t`${bytesText(volatileBytes)} in the page cache${t`, although an fsync reported success`}`;
  return t`${bytesText(volatileBytes)} in the page cache${syncingBytes > 0 ? t`, sync under way` : ''}`;
}

function fileRow(file: FileState): HTMLElement {
  const { path, bytes, volatileBytes } = file;
  const cached = h('span', { class: 'file-cached' });
  // Use a minimum width, so that even a few volatile bytes are visible.
  const share =
    volatileBytes === 0 ? 0 : Math.max(0.08, Math.min(1, (volatileBytes ?? 0) / (bytes ?? Infinity)));
  cached.style.width = `${100 * share}%`;
  return h(
    'li',
    { title: path },
    h('span', { class: 'file-name' }, shortName(path)),
    h('span', { class: 'file-size' }, bytes === null ? t`size unknown` : bytesText(bytes)),
    volatileBytes === null || bytes === null
      ? null
      : h('span', { class: 'file-bar', 'aria-hidden': 'true' }, cached),
    h('span', { class: volatileBytes === 0 ? 'quiet' : 'at-risk' }, describeFile(file)),
  );
}

/** Abbreviates the runs of zeros in WAL segment names. */
function shortName(path: string): string {
  return path.replace(/^member\//, '').replaceAll(/0{6,}/g, '0\u2026');
}
