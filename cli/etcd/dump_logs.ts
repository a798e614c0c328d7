/** `detcd etcd dump-logs` prints a member's write-ahead log, entry by entry, and its snapshots. */
import { DiskError } from '../../core/ports.ts';
import { WalError } from '../../core/storage/wal/record.ts';
import { type CliCommand, type JsonFlags, print, printJson } from '../shared/command.ts';
import { integer, sharedOption } from '../shared/flag_values.ts';
import {
  type DumpedEntry,
  type DumpedSegment,
  type DumpedSnap,
  dumpSnaps,
  dumpWal,
  findMember,
  type WalDump,
} from '../data_directory/member_files.ts';
import { describeEntry, hasSecret } from '../data_directory/entry_text.ts';
import { grouped } from '../../sim/base/format_values.ts';
import { exitCodes } from '../../sim/report/exit_codes.ts';
import { plural, type Style, styleFor } from '../../sim/report/format.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { base64, hexId } from '../data_directory/readable.ts';

/** Defines `detcd etcd dump-logs`. */
export function defineDumpLogs(command: CliCommand): void {
  command
    .explain(
      `Prints the write-ahead log of a member: its files, snapshots, hard state and entries. DIR is a data
      directory, its member/ or its member/wal. Nothing is changed. Passwords, their hashes and
      tokens are hidden. The values of keys are always shown.`,
    )
    .argument('<DIR>')
    .option('--start-index <INDEX>', 'begin with this entry', integer(0))
    .addOption(sharedOption('limit'))
    .json("(with the entries' data in base64, or null if that has a secret and DETCD_REDACT is not 0)")
    .exitCodes(
      `0 the log and its snapshots are intact, 1 they are damaged (a torn tail counts), 2 a usage error`,
    )
    .runs(dumpLogs);
}

function dumpLogs(path: string, flags: JsonFlags & { startIndex?: number; limit?: number }): number {
  const selection = {
    from: flags.startIndex ?? 0,
    limit: flags.limit ?? Infinity,
  };
  const place = findMember(path);
  const wal = read(() => dumpWal(place.disk, place.wal));
  const { snap } = place;
  const snaps = snap === null ? [] : read(() => dumpSnaps(place.disk, snap, wal));
  const dump = { wal, snaps, selection };
  if (flags.json === true) printJson(logsJson(dump));
  else print(logsText(dump, styleFor(process.stdout)));
  const whole = wal.damage === null && snaps.every(({ status }) => status !== 'damaged');
  return whole ? exitCodes.passed : exitCodes.failed;
}

function read<Result>(work: () => Result): Result {
  try {
    return work();
  } catch (error) {
    if (!(error instanceof DiskError || error instanceof WalError)) throw error;
    throw new UsageError(error.message);
  }
}

/** The filter that selects the entries to show. */
interface Selection {
  readonly from: number;
  readonly limit: number;
}

interface LogsDump {
  readonly wal: WalDump;
  readonly snaps: readonly DumpedSnap[];
  readonly selection: Selection;
}

/** Formats the dump for the terminal. */
export function logsText(dump: LogsDump, style: Style): string {
  const { wal, snaps } = dump;
  const { term, vote, commit } = wal.hardState;
  const out = [
    style(`member ${hexId(wal.node)} of cluster ${hexId(wal.cluster)}`, 'bold'),
    '',
    'log files',
    ...wal.segments.map(segmentLine),
    '',
    'snapshots',
    ...wal.snapshots.map((mark) => `  the log's record of term ${mark.term}, index ${mark.index}`),
    ...snaps.map((snap) => {
      const line = `  ${snap.name}  ${plural(snap.sizeBytes, 'byte')}: ${snap.text}`;
      return snap.status === 'damaged' ? style(line, 'red') : line;
    }),
    '',
    'hard state',
    `  term ${term}, vote ${vote === 0n ? 'none' : hexId(vote)}, commit ${commit}`,
    '',
    ...entryLines(dump, style),
  ];
  if (wal.damage !== null) out.push('', ...damageLines(wal, style));
  return out.join('\n');
}

function segmentLine({ name, sizeBytes, records, logBytes, status }: DumpedSegment): string {
  const size = `  ${name}  ${plural(sizeBytes, 'byte')}`;
  if (status === 'skipped') return `${size}, not read: a neighbouring segment is missing or damaged`;
  return `${size}, of which ${grouped(logBytes)} hold ${plural(records, 'record')}`;
}

/** Applies --from and --limit. */
function selected({ wal, selection }: LogsDump): {
  readonly shown: readonly DumpedEntry[];
  readonly more: number;
} {
  const wanted = wal.entries.filter(({ entry }) => entry.index >= selection.from);
  const shown = wanted.slice(0, selection.limit);
  return { shown, more: wanted.length - shown.length };
}

function entryLines(dump: LogsDump, style: Style): string[] {
  const { entries, hardState } = dump.wal;
  const { shown, more } = selected(dump);
  const live = entries.filter(({ replaced }) => !replaced);
  const range = live.length === 0 ? '' : `, index ${live[0]?.entry.index} to ${live.at(-1)?.entry.index}`;
  const out = [`entries: ${grouped(live.length)}${range}`];
  const longest = shown.reduce((highest, { entry }) => Math.max(highest, entry.index), 0);
  const width = Math.max(5, String(longest).length);
  if (shown.length > 0) out.push(style(`  ${'index'.padStart(width)}  term  what`, 'dim'));
  for (const { entry, replaced } of shown) {
    const { kind, text } = describeEntry(entry);
    const description = kind === 'request' ? text : `${kind}: ${text}`;
    const open = replaced
      ? '  (replaced below)'
      : entry.index > hardState.commit
        ? '  (not known committed)'
        : '';
    const line = `  ${String(entry.index).padStart(width)}  ${String(entry.term).padStart(4)}  ${description}${open}`;
    out.push(replaced ? style(line, 'dim') : line);
  }
  if (more > 0) out.push(style(`  and ${plural(more, 'more entry', 'more entries')}`, 'dim'));
  return out;
}

function damageLines({ damage }: WalDump, style: Style): string[] {
  if (damage === null) return [];
  const { file, offsetBytes, text, verdict } = damage;
  const consequence =
    verdict === 'repairable'
      ? 'A crash can cause this in unsynced data. Opening the log repairs it.'
      : 'A crash cannot cause this, and opening the log fails. The entries before it are shown above.';
  return [style(`DAMAGED  ${file} at byte ${grouped(offsetBytes)}`, 'red'), `  ${text}`, `  ${consequence}`];
}

/**
 * Converts the dump for --json. Ids are hexadecimal, as in etcd. Each entry's raw data is included in base64,
 * unless it has a password or a token.
 */
function logsJson(dump: LogsDump): unknown {
  const { wal, snaps } = dump;
  const { shown, more } = selected(dump);
  return {
    node: hexId(wal.node),
    cluster: hexId(wal.cluster),
    segments: wal.segments,
    snapshots: wal.snapshots,
    snapFiles: snaps,
    hardState: { ...wal.hardState, vote: hexId(wal.hardState.vote) },
    entries: shown.map(({ entry, replaced }) => {
      const { index, term, type, data } = entry;
      const isHidden = process.env['DETCD_REDACT'] !== '0' && hasSecret(entry);
      return { index, term, type, replaced, ...describeEntry(entry), data: isHidden ? null : base64(data) };
    }),
    entriesNotShown: more,
    damage: wal.damage,
  };
}
