/**
 * `detcd etcd import` checks that members can start from the given data directories, then runs a scenario on
 * them.
 */
import { fromText } from '../../core/base/bytes.ts';
import { printError } from '../../core/host/printing.ts';
import type { Member } from '../../core/server/member.ts';
import { keyRange } from '../../core/store/mvcc/revision.ts';
import { formatRelease, ownRelease, releaseOf } from '../../core/version.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { findVersion } from '../../sim/services/etcd/upstream/versions.ts';
import { openRun, type RunRequest } from '../../sim/run/run.ts';
import { eventsOfKind } from '../../sim/trace/trace.ts';
import { type CliCommand, print, printJson } from '../shared/command.ts';
import { outputOptions, runFlagNames, runOptions, sharedOption } from '../shared/flags.ts';
import { scenarioRequest } from '../shared/run_selection.ts';
import { grouped } from '../../sim/base/format_values.ts';
import { exitCodes } from '../../sim/report/exit_codes.ts';
import { plural, styleFor } from '../../sim/report/format.ts';
import { firstDifference, type ImportedMember, readImports } from '../data_directory/import_directory.ts';
import { hexId } from '../data_directory/readable.ts';
import { finishRun, historyOption, type SingleRunFlags } from '../commands/run.ts';
import { clusterOf } from '../../sim/services/etcd/service.ts';
import { Option } from 'commander';

/** Defines `detcd etcd import`. */
export function defineImport(command: CliCommand): void {
  command
    .explain(
      "Starts simulated members from copies of data directories, runs a scenario on them and reports as\n`detcd run` does. A single directory runs as a one-member cluster, as with etcd's --force-new-cluster.\nSeveral directories must cover all members of one cluster. The directories are not modified.",
    )
    .argument('<DIR...>')
    .addOption(sharedOption('scenario', 'its clients use their own keys').default('calm-days'))
    .addOption(
      new Option(
        '--check',
        'only report what the directories hold, whether members can start, and whether they agree',
      ).conflicts([...runFlagNames, 'scenario', 'out', 'history', 'verbose']),
    )
    .addOptions([...runOptions('members'), ...outputOptions('import-SCENARIO-SEED'), historyOption()])
    .verbose()
    .json()
    .exitCodes(
      "0 PASSED (with --check: the members can start and agree), 1 FAILED or a member can't start, 2 usage error, 3 INCONCLUSIVE",
    )
    .runs(importDirectories);
}

function importDirectories(
  paths: string[],
  flags: SingleRunFlags & { scenario: string; check?: true },
): number {
  const { scenario } = flags;
  const chosen = scenarioRequest(scenario, flags);
  const imports = readImports(paths);
  const json = flags.json === true;
  const fit = imports.every(({ inspection: examined }) => examined.faults.length === 0);
  if (flags.check === true || !fit) {
    if (json) printJson(imports.length === 1 ? asJson(imports[0] as ImportedMember) : imports.map(asJson));
    else imports.forEach(printFindings);
    const difference = fit ? firstDifference(imports) : null;
    if (difference !== null) printError(`the members do not agree: ${difference}.\n`);
    return fit && difference === null ? exitCodes.passed : exitCodes.failed;
  }
  const imported = imports.map(({ directory }) => directory);
  const request = { ...chosen, members: imports.length, imported };
  checkContinues(imports, flags.etcd);
  const origin = { scenario, folder: ['import'], imported: imports.map(({ path }) => path), json: {} };
  if (flags.etcd !== undefined) {
    if (!json) printMembers(imports);
    return finishRun(request, flags, origin);
  }
  const opening = openDirectories(request, imports);
  if (opening.kind === 'refused') {
    printError(`a member can not start: ${opening.message}\n`);
    return exitCodes.failed;
  }
  if (!json) printOpened(opening.members);
  return finishRun(request, flags, { ...origin, json: { opened: opening.members.map(openedJson) } });
}

/** Throws UsageError unless the chosen etcd can continue the directories. `etcd` is the value of `--etcd`. */
function checkContinues(imports: readonly ImportedMember[], etcd: string | undefined): void {
  const chosen = etcd === undefined ? ownRelease : releaseOf(`3.${findVersion(etcd).minor}.0`);
  for (const { path, inspection } of imports) {
    const needed = releaseOf(inspection.version ?? '');
    const found = formatRelease(needed);
    const fail = (problem: string): never => {
      throw new UsageError(`${path} ${problem}.`);
    };
    if (needed > chosen) {
      const runner = etcd === undefined ? "detcd's own etcd implements" : '--etcd is';
      fail(`belongs to etcd ${found}, but ${runner} ${formatRelease(chosen)}: pass --etcd ${found}`);
    }
    if (etcd === undefined) continue;
    if (needed > 0 && chosen > needed + 1)
      fail(
        `belongs to etcd ${found}, which upgrades only to the next release: pass --etcd ${formatRelease(needed + 1)}`,
      );
    if (inspection.hasAuth)
      fail('has auth enabled, and the clients have no password for upstream etcd: disable auth in a copy');
  }
}

// --- reporting the members that started

function openedJson({ member, cluster, ...facts }: OpenedMember): unknown {
  return { ...facts, member: hexId(member), cluster: hexId(cluster) };
}

/** Upstream's members cannot be inspected while they start, so this prints only who they are. */
function printMembers(imports: readonly ImportedMember[]): void {
  const style = styleFor(process.stdout);
  for (const [position, { directory }] of imports.entries())
    print(
      style(
        `n${position + 1} is member ${hexId(directory.node)} of cluster ${hexId(directory.cluster)}`,
        'bold',
      ),
    );
  if (imports.length === 1) print('  runs        alone, with --force-new-cluster');
  print('');
}

function printOpened(members: readonly OpenedMember[]): void {
  const style = styleFor(process.stdout);
  for (const opened of members) {
    const { member, cluster, term, appliedIndex, revision, compactRevision, keys, hashKv } = opened;
    print(style(`${opened.name} is member ${hexId(member)} of cluster ${hexId(cluster)}`, 'bold'));
    const compacted = compactRevision > 0 ? `, compacted at ${grouped(compactRevision)}` : '';
    print(
      `  opened at   term ${term}, index ${grouped(appliedIndex)}, revision ${grouped(revision)}${compacted}`,
    );
    print(`  holds       ${plural(keys, 'key')}, HashKV ${hashKv}`);
  }
  if (members.length === 1) print('  runs        alone, as with --force-new-cluster');
  print('');
}

// --- reporting the contents of a directory (--check)

function asJson({ path, inspection: examined, directory }: ImportedMember): unknown {
  const { wal, snaps, version, appliedIndex, members, faults } = examined;
  return {
    path,
    node: hexId(wal.node),
    cluster: hexId(wal.cluster),
    version,
    members: members.map(hexId),
    hardState: { ...wal.hardState, vote: hexId(wal.hardState.vote) },
    appliedIndex,
    walDamage: wal.damage,
    snapFiles: snaps,
    faults,
    files: directory.files.map((file) => ({ path: file.path, bytes: file.bytes.length })),
  };
}

function printFindings({ inspection: examined, directory }: ImportedMember): void {
  const { wal, snaps, version, appliedIndex, members, faults } = examined;
  const style = styleFor(process.stdout);
  const { term, commit } = wal.hardState;
  print(style(`member ${hexId(wal.node)} of cluster ${hexId(wal.cluster)}`, 'bold'));
  if (version !== null) print(`  version    etcd ${formatRelease(releaseOf(version))}`);
  const damage = wal.damage === null ? '' : `, ${wal.damage.verdict} damage in ${wal.damage.file}`;
  print(
    `  log        term ${term}, commit ${commit}, ${plural(wal.entries.length, 'entry', 'entries')}${damage}`,
  );
  const newest = snaps.filter(({ status }) => status === 'valid').at(-1);
  print(`  snapshot   ${newest?.text ?? 'none: the log is read from its first entry'}`);
  print(`  database   ${appliedIndex === null ? 'none' : `applied up to index ${appliedIndex}`}`);
  print(`  members    ${members.length === 0 ? 'not known' : members.map(hexId).join(' ')}`);
  const bytes = directory.files.reduce((sum, file) => sum + file.bytes.length, 0);
  print(`  files      ${directory.files.length}, ${plural(bytes, 'byte')} without reserved space`);
  print('');
  if (faults.length === 0) print(style('FIT  a member can start on it', 'green'));
  else print(style('UNFIT  a member can not start on it', 'red'));
  for (const fault of faults) print(`  ${fault}`);
}

interface OpenedMember {
  /** The member's name in the simulation: n1, n2, ... */
  readonly name: string;
  readonly member: bigint;
  readonly cluster: bigint;
  readonly term: number;
  readonly appliedIndex: number;
  readonly revision: number;
  readonly compactRevision: number;
  /** The number of keys at the current revision. */
  readonly keys: number;
  /** etcd's HashKV at the current revision. */
  readonly hashKv: number;
}

type OpenResult =
  | { readonly kind: 'opened'; readonly members: readonly OpenedMember[] }
  /** A member did not start. */
  | { readonly kind: 'refused'; readonly message: string };

const stepNs = 5_000_000;
/**
 * The virtual time that the members get to boot and apply their committed entries. It is shorter than an
 * election timeout.
 */
const openingNs = 900_000_000;

/**
 * Boots the members in a throwaway simulation until each has applied its committed entries. Returns each
 * member's revision, key count and hash, or the reason why a member did not get that far.
 */
function openDirectories(request: RunRequest, imports: readonly ImportedMember[]): OpenResult {
  const run = openRun({ ...request, faultSchedule: [] });
  const { processes, clusterState } = clusterOf(run);
  const opened: OpenedMember[] = [];
  for (let atNs = stepNs; atNs <= openingNs && opened.length < imports.length; atNs += stepNs) {
    run.runUntil(atNs);
    for (let position = opened.length; position < imports.length; position++) {
      const found = imports[position] as ImportedMember;
      const member = processes[position]?.member;
      if (!hasOpened(member, found)) break;
      opened.push(factsOf(`n${position + 1}`, member, found));
    }
  }
  run.dispose();
  if (opened.length === imports.length) return { kind: 'opened', members: opened };
  const { path } = imports[opened.length] as ImportedMember;
  const lane = opened.length + 1;
  const failures = eventsOfKind(clusterState.trace, 'failed').filter(
    (row) => clusterState.trace.lanes[row] === lane,
  );
  const why = failures.map((row) => clusterState.trace.text(row, 0)).join('; ');
  const message = why === '' ? 'it did not apply its committed entries' : why;
  return { kind: 'refused', message: `${path}: ${message}` };
}

function hasOpened(
  member: Member | null | undefined,
  { inspection: examined }: ImportedMember,
): member is Member {
  if (member === null || member === undefined || member.store === null) return false;
  return member.appliedIndex >= examined.wal.hardState.commit;
}

function factsOf(name: string, member: Member, { directory }: ImportedMember): OpenedMember {
  const { store, term, appliedIndex } = member;
  if (store === null)
    throw new Error(`internal error: ${name} has started, but its key-value store is not open`);
  const { currentRevision: revision, compactRevision } = store;
  const everything = keyRange(fromText('\0'), fromText('\0'));
  return {
    name,
    member: directory.node,
    cluster: directory.cluster,
    term,
    appliedIndex,
    revision,
    compactRevision,
    keys: store.range(everything, { countOnly: true }).count,
    hashKv: store.hashKv().hash,
  };
}
