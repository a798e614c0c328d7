/** The failpoints of upstream etcd's builds (hooks.ts). */
import { msg, type StructuredMessage } from '../../../base/message.ts';
import { formatShortDuration } from '../../../faults/fault.ts';
import type { Hook } from '../../../runtimes/go/patch.ts';
import type { ArmedFailpoint, FailpointEffect } from '../faults/context.ts';

/** Returns the site of a gofail variable. Upstream misspells one, but a script should run on any etcd. */
export function siteOf(name: string): string {
  return name === 'raftBeforeWALSaveSnaphot' ? 'raftBeforeWALSaveSnapshot' : name;
}

/** Describes a failpoint that fires. */
export function describeFiring({ site, sleepNs, error }: ArmedFailpoint, machine: string): StructuredMessage {
  if (sleepNs === undefined && error === true)
    return msg('etcd-step/failpoint-error', '{machine} returns an error at {site}', { machine, site });
  if (sleepNs === undefined)
    return msg('etcd-step/failpoint', 'crash {machine} at {site}', { machine, site });
  const time = formatShortDuration(sleepNs);
  return msg('etcd-step/failpoint-sleep', '{machine} sleeps for {time} at {site}', { machine, time, site });
}

/** Returns the sites of some builds that can have this effect, sorted. */
export function sitesOf(hooks: readonly Hook[], effect: FailpointEffect): string[] {
  const sites = hooks
    .filter(({ kind }) => kind === 'error' || (kind === 'failpoint' && effect !== 'error'))
    .map(({ name }) => siteOf(name));
  return [...new Set(sites)].sort((a, b) => (a < b ? -1 : 1));
}
