/** The faults that etcd adds to the generic ones: of messages, members, clients and operators. */
import { FaultRegistry } from '../../../faults/registry.ts';
import { type ClientFaultMethods, clientFaults } from './client.ts';
import { type MemberFaultMethods, memberFaults } from './member.ts';
import { type MessageFaultMethods, messageFaults } from './messages.ts';
import { runbookFaults } from './runbook.ts';
import { goTasksName } from '../../../runtimes/go_tasks.ts';

/**
 * The methods that etcd's fault types add to the nemesis. Importing this type also loads the `KnownFaults`
 * augmentation below into the public declarations.
 */
export interface EtcdFaultMethods extends MemberFaultMethods, MessageFaultMethods, ClientFaultMethods {}

/** etcd's fault types. When all faults are healed, they are healed in this order. */
export const etcdFaults = [...messageFaults, ...memberFaults, ...clientFaults, ...runbookFaults] as const;

declare module '../../../faults/schedule.ts' {
  interface KnownFaults {
    readonly etcd: typeof etcdFaults;
  }
}

/** All faults that come with detcd, for tools that read a trace without its scenario. */
export const builtInFaults = new FaultRegistry([
  { kind: 'etcd', faults: etcdFaults },
  { kind: 'go', tasksName: goTasksName },
]);
