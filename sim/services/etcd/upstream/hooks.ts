/**
 * The hooks that detcd compiles into upstream etcd and bbolt. None has an effect until a run uses it, and no
 * edit adds a line, so stacks and logs keep their line numbers.
 *
 * A failpoint is a comment for etcd's tool gofail. The comments that follow it directly are code:
 *
 *     // gofail: var defragdbFail string       if detcdFailpoint("defragdbFail") { var defragdbFail ...
 *     // return fmt.Errorf(defragdbFail)       return fmt.Errorf(defragdbFail) }
 *
 * A limit is a constant for which etcd has no flag, such as the size of a WAL segment. A short run reaches it
 * only if it is lowered, as etcd's own tests do.
 */
import type { GoPatch, Hook } from '../../../runtimes/go/patch.ts';

/**
 * The kinds of `Hook`. A `flag` is only found, not added. Unlike a `failpoint`, an `error` can also fail. The
 * last four are the `Changes` of a checkout (changed_lines.ts).
 */
export type HookKind =
  'failpoint' | 'error' | 'limit' | 'flag' | 'base' | 'line' | 'declaration' | 'uncompared';

/** Returns the distinct names of the hooks of one kind. */
export function namesOf(hooks: readonly Hook[], kind: HookKind): string[] {
  return [...new Set(hooks.filter((hook) => hook.kind === kind).map(({ name }) => name))];
}

/** The result of the import `failpoint` that makes the caller fail. Any other is a time to sleep, in ns. */
export const failpointFails = -1;

/** Returns the text of the error that a failpoint injects. */
export const injectedError = (site: string): string => `injected at failpoint ${site}`;

/** Returns the environment variable that sets a limit. etcd would take a name with `ETCD_` for a flag. */
export const limitVariable = (name: string): string => `DETCD_${name}`;

/** The file that each package with hooks gets. */
const support = `package NAME

import (
	detcdOS "os"
	detcdStrconv "strconv"
	detcdTime "time"
)

//go:wasmimport detcd failpoint
func detcdPass(site string) float64

func detcdFailpoint(site string) bool {
	result := detcdPass(site)
	if result > 0 {
		detcdTime.Sleep(detcdTime.Duration(result))
	}
	return result == ${failpointFails}
}

func detcdLimit(variable string, usual int64) int64 {
	if value, err := detcdStrconv.ParseInt(detcdOS.Getenv(variable), 10, 64); err == nil {
		return value
	}
	return usual
}
`;

/**
 * The failpoints that old releases lack, each with its file and the position at which later ones have it.
 * etcd's robustness suite patches some of them in, too.
 */
const backports: readonly (readonly [site: string, file: string, position: RegExp])[] = [
  ['raftBeforeAdvance', 'raft.go', /(?=r\.Advance\(\))/],
  ['walBeforeSync', 'wal.go', /(?=err := fileutil\.Fdatasync\(w\.tail)/],
  ['walAfterSync', 'wal.go', /(?<=err := fileutil\.Fdatasync\(w\.tail.*\n)/],
  ['applyBeforeOpenSnapshot', 'server.go', /(?=newbe, err := \S*penSnapshotBackend\()/],
  ['applyAfterOpenSnapshot', 'server.go', /(?=lg\.Info\("restoring lease store"\))/],
  ['beforeApplyOneEntryNormal', 'server.go', /(?=s\.applyEntryNormal\()/],
  ['beforeApplyOneConfChange', 'server.go', /(?=removedSelf, err := s\.applyConfChange\()/],
  ['beforeSendWatchResponse', 'watch.go', /(?=var serr error)/],
  ['compactBeforeCommitScheduledCompact', 'kvstore.go', /(?<=compaction is persisted\n)/],
  ['compactAfterCommitScheduledCompact', 'kvstore.go', /(?<=compaction is persisted\n.*\n)/],
  ['compactBeforeCommitBatch', 'kvstore_compaction.go', /(?=s\.b\.ForceCommit\(\))/],
  ['compactAfterCommitBatch', 'kvstore_compaction.go', /(?<=s\.b\.ForceCommit\(\)\n)/],
  ['compactBeforeSetFinishedCompact', 'kvstore_compaction.go', /(?=tx\.UnsafePut\(.*finishedCompactKey)/],
  ['compactAfterSetFinishedCompact', 'kvstore_compaction.go', /(?<=finishedCompactKeyName, .*\n.*\n)/],
  ['beforeSyncDataPages', 'tx.go', /(?=if err := fdatasync\()/],
  ['beforeSyncMetaPage', 'tx.go', /(?=if err := fdatasync\((?![^]*if err := fdatasync\())/],
];

/** The limits, named as in core/limits.ts, each with its file, its Go type and the uses of its value. */
const limits: readonly (readonly [name: string, file: string, type: string, value: RegExp])[] = [
  ['catchUpEntries', 'config.go', 'uint64', /(?<=Entries: +)etcdserver\.DefaultSnapshotCatchUpEntries/g],
  ['walSegmentBytes', 'wal.go', 'int64', /(?<=SegmentSizeBytes int64 = )[\d *]*\d/g],
  ['purgeIntervalMs', 'server.go', 'time.Duration', /purgeFileInterval(?=, s\.stopping)/g],
  ['releaseDelayAfterSnapshotMs', 'server.go', 'time.Duration', /(?<=After\()releaseDelayAfterSnapshot/g],
  ['messageBytesMax', '', 'uint64', /(?<=MaxSizePerMsg: +)maxSizePerMsg/g],
  ['inflightMessagesMax', '', 'int', /(?<=MaxInflightMsgs: +)maxInflightMsgs/g],
  ['leaseCheckpointMs', 'lessor.go', 'time.Duration', /(?<=Interval = )defaultLeaseCheckpointInterval/g],
  ['watchChannelSlots', 'watchable_store.go', 'int', /(?<=chanBufLen = )\d+/g],
  ['watchersPerSync', 'watchable_store.go', 'int', /(?<=maxWatchersPerSync = )\d+/g],
  ['watchBatchRevisionsMax', 'watcher_group.go', 'int', /(?<=watchBatchMaxRevs = )\d+/g],
  ['watchControlSlots', 'watch.go', 'int', /(?<=WatchResponse, )ctrlStreamBufLen/g],
  ['watchResponseBytesMax', 'watch.go', 'int', /(?<=maxRequestBytes: )int\(s\.Cfg.*\)/g],
  ['watchResponseBytesMax', 'watch.go', 'uint', /(?<=maxRequestBytes: )s\.Cfg\.\w+\(\)/g],
];

const failpointComment =
  /(?<=^[ \t]*)\/\/ gofail(?:-go)?: var (\w+) (\S+)[ \t]*((?:\r?\n[ \t]*\/\/(?! gofail).*)*)/gm;
const labelComment = /(?<=^[ \t]*)\/\/ gofail: (\w+):/gm;
const flagDefinition = /\bfs\.\w+\([^"]*"([a-z][a-z\d-]*)"/g;

/** Returns the Go statement that passes a failpoint. */
export const pass = (site: string): string => `detcdFailpoint(${JSON.stringify(site)})`;

/** Returns the name and the source of the file that a package with hooks needs. */
export const supportFile = (name: string) => ['detcd_hooks.go', support.replace('NAME', name)] as const;

/** Adds the hooks to etcd's server and to bbolt. */
export const etcdHooks = {
  // Increase the number when a change to the code below changes the module.
  recipe: [1, support, [...backports, ...limits].flat().map(String)],
  appliesTo: (path) => /^go\.etcd\.io\/(?:etcd\/server\/|bbolt$)/.test(path),
  edit(name, sources) {
    const hooks: (Hook & { readonly kind: HookKind })[] = [];
    const files = new Map<string, string>();
    for (const [file, original] of sources) {
      let source = withFailpoints(original, hooks);
      for (const [site, wanted, position] of backports) {
        if (file !== wanted || source.includes(pass(site)) || !position.test(source)) continue;
        source = source.replace(position, `${pass(site)}; `);
        hooks.push({ kind: 'failpoint', name: site });
      }
      for (const [limit, wanted, type, value] of limits) {
        if (wanted !== '' && file !== wanted) continue;
        source = source.replaceAll(value, (usual) => {
          hooks.push({ kind: 'limit', name: limit });
          return `${type}(detcdLimit("${limitVariable(limit)}", int64(${usual})))`;
        });
      }
      if (file === 'config.go')
        for (const [, flag = ''] of source.matchAll(flagDefinition)) hooks.push({ kind: 'flag', name: flag });
      if (source !== original) files.set(file, source);
    }
    if (files.size > 0) files.set(...supportFile(name));
    return { files, hooks };
  },
} satisfies GoPatch;

function withFailpoints(source: string, hooks: Hook[]): string {
  const edited = source.replaceAll(failpointComment, (_, site: string, type: string, comments: string) => {
    hooks.push({ kind: comments === '' ? 'failpoint' : 'error', name: site });
    if (comments === '') return pass(site);
    const value = type === 'string' ? ` = "${injectedError(site)}"` : '';
    // A comment at the end would swallow the closing brace.
    const code = comments.replaceAll(/^([ \t]*)\/\//gm, '$1').replace(/ \/\/[^"`\n]*$/, '');
    return `if ${pass(site)} { var ${site} ${type}${value}; _ = ${site}${code} }`;
  });
  return edited.replaceAll(labelComment, '$1:');
}
