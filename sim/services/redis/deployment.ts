/**
 * The servers and Sentinels of one run. They are unmodified programs, so their state is read from their logs.
 * A line's prefix has the role of its process: M for a primary, S for a replica, X for a Sentinel, and C for
 * a child that saves the data.
 *
 *     7:S 01 Jan 2024 00:00:01.250 * Connecting to PRIMARY 10.0.0.1:6379
 *
 * A power loss can leave garbage at the end of an append-only file. Valkey then refuses to start, and asks
 * for `valkey-check-aof --fix`. The next start runs that instead of the server, as an operator would.
 *
 * Valkey has no terms. A primary's epoch counts the promotions in the run up to its own, so that a deposed
 * primary which still considers itself one ranks below its successor.
 */
import { UsageError } from '../../base/input.ts';
import { msg, verbatim } from '../../base/message.ts';
import { type ProcessHost, tapConnections } from '../../run/machines/process.ts';
import { publishPort } from '../../runtimes/forwarded_ports.ts';
import { ProcessMachine, type SpawnedProcess } from '../../run/machines/process_machine.ts';
import type { ServiceContext } from '../../run/scenario/service.ts';
import { dataAccessOf } from '../../run/machines/data_access.ts';
import type { World } from '../../run/world/world.ts';
import { loadEngine, type PosixObserver, PosixRuntime } from '../../runtimes/posix/posix.ts';
import type { Property } from '../../trace/violation.ts';
import { addressOf } from '../../world/dns.ts';
import { CommandTap } from './commands.ts';
import {
  aofDirectoryOf,
  dataDirectory,
  type RedisSettings,
  sentinelConfig,
  sentinelPort,
  serverConfig,
  serverPort,
} from './config.ts';
import type { RecoveryScript } from '../../run/recovery/goals.ts';
import { type RecoveryStep, waitedSeconds } from '../../run/recovery/steps.ts';

/** A server or a Sentinel, through all its starts. */
export interface Instance {
  readonly spawned: SpawnedProcess;
  /** Whether it has accepted connections since it last started. */
  hasStarted: boolean;
  isPrimary: boolean;
  /** Whether it has caught up with its primary since they last connected. */
  isSynchronized: boolean;
  /** The name of the append-only file because of which it last refused to start, or null. */
  damagedFile: string | null;
  epoch: number;
  /** The warnings since it last started. */
  warnings: string[];
}

const recovers: Property = {
  id: 'redis/recovers',
  kind: 'liveness',
  guarantee: 'Every server and Sentinel starts again once the faults are healed.',
};

const program = '/usr/local/bin/valkey-server';
const warningsShown = 3;

const logLine = /^\d+:([MSXC]) \d+ \w+ \d+ [\d:.]+ ([-.*#]) (.*)/;
const startedLine = /^(?:Ready to accept connections|\+monitor master)/;
const followsLine = /^Connecting to PRIMARY ([\d.]+):/;
/** Garbage that starts inside an argument may pass as a command, which is then unknown or incomplete. */
const damagedLine =
  /^(?:Bad file format|Error|Unexpected end of file) reading the append only file (.+?)(?:: |, error: |\. You can)/;
const disconnectedLine = /^(?:Connection with primary lost|Connecting to PRIMARY)/;
const synchronizedLine = /^(?:PRIMARY <-> REPLICA sync: Finished with success|Successful partial resync)/;

/** Returns whether the process is running and has loaded its data. */
export const isServing = ({ spawned, hasStarted }: Instance): boolean => spawned.isUp && hasStarted;

/** The processes of a `redis()` service in one run. */
export class Deployment {
  readonly world: World;
  readonly servers: readonly Instance[];
  private readonly sentinels: readonly Instance[];
  private readonly context: ServiceContext;
  private readonly settings: RedisSettings;
  private readonly runtimes: PosixRuntime[] = [];
  private promotions = 0;

  constructor(context: ServiceContext, settings: RedisSettings) {
    const { world, members } = context;
    this.world = world;
    this.context = context;
    this.settings = settings;
    dataAccessOf(world).databases.add(context.name);
    // In processes(), a standalone server may be given several machines. Each is then a primary of its own.
    const servers = settings.sentinels === 0 ? members : members.slice(0, 1 + settings.replicas);
    const sentinels = members.slice(0, settings.sentinels);
    const primaryOf = (machine: number) =>
      settings.replicas > 0 && machine !== servers[0] ? servers[0] : undefined;
    this.servers = this.install('server', servers, sentinels.length > 0, (machine) =>
      serverConfig(settings, primaryOf(machine)),
    );
    this.sentinels = this.install('sentinel', sentinels, true, (machine) =>
      sentinelConfig(settings, servers, sentinels, machine),
    );
    world.declare(recovers);
    publishPort(context, serverPort);
  }

  /** The running primary that was promoted last. */
  get primary(): Instance | undefined {
    return this.servers
      .filter((each) => isServing(each) && each.isPrimary)
      .sort((a, b) => b.epoch - a.epoch)[0];
  }

  /** Whether the boot phase is over. */
  get isReady(): boolean {
    const isCurrent = (each: Instance): boolean => each.isPrimary || each.isSynchronized;
    return this.servers.every(isServing) && this.servers.every(isCurrent) && this.sentinels.every(isServing);
  }

  /**
   * Whether a machine's processes serve, and its replica or all running replicas of its primary are in sync.
   */
  isHealthy(machine: number): boolean {
    const isOwn = ({ spawned }: Instance): boolean => spawned.number === machine;
    if (![...this.servers, ...this.sentinels].filter(isOwn).every(isServing)) return false;
    const server = this.servers.find(isOwn);
    if (server === undefined || this.settings.replicas === 0) return true;
    if (server !== this.primary) return server.isSynchronized;
    return this.servers.every((each) => each === server || !each.spawned.isUp || each.isSynchronized);
  }

  /** Every process must serve once the faults are healed, and still do so at the end. */
  *recoveryGoals(step: RecoveryStep): RecoveryScript<void> {
    if (step === 'faulty') return;
    const { world } = this;
    const all = [...this.servers, ...this.sentinels];
    yield {
      inBackground: step === 'healed',
      isMet: () => all.every(isServing),
      onMissed(waitedMs) {
        for (const { spawned, warnings } of all.filter((each) => !isServing(each))) {
          const fields = { machine: world.nameOf(spawned.number), seconds: waitedSeconds(waitedMs) };
          world.report(
            recovers,
            msg('redis/no-recovery', '{machine} does not recover within {seconds} s', fields),
            {
              details: warnings.slice(-warningsShown).map(verbatim),
            },
          );
        }
      },
    };
  }

  dispose(): void {
    for (const runtime of this.runtimes) runtime.dispose();
  }

  /** Puts a server or a Sentinel on each of these machines. `isNamed` is set if a machine may have both. */
  private install(
    kind: 'server' | 'sentinel',
    machines: readonly number[],
    isNamed: boolean,
    configOf: (machine: number) => string,
  ): Instance[] {
    const { world, context } = this;
    const configFile = `${dataDirectory}/${kind === 'server' ? 'valkey' : 'sentinel'}.conf`;
    const instanceOf = ({ machine }: ProcessHost) => instances[machines.indexOf(machine.number)] as Instance;
    const runtime = new PosixRuntime({
      engine: loadEngine('valkey'),
      command: (host) => {
        const { files, machine } = host;
        if (files.peek(configFile) === null) files.install(configFile, Buffer.from(configOf(machine.number)));
        const { damagedFile } = instanceOf(host);
        if (damagedFile === null)
          return { program, args: kind === 'server' ? [configFile] : [configFile, '--sentinel'] };
        instanceOf(host).damagedFile = null;
        // Valkey's message says to pass the manifest, but then the tool of 9.1 rejects every RDB base file.
        const args = ['--fix', `${aofDirectoryOf(this.settings)}/${damagedFile}`];
        return { program, name: 'valkey-check-aof', args, stdin: 'y\n' };
      },
      observe: (host) => this.observe(host, instanceOf(host)),
    });
    this.runtimes.push(runtime);
    const spawnOn = (number: number): SpawnedProcess => {
      const known = world.endpoints[number];
      const machine = known instanceof ProcessMachine ? known : new ProcessMachine(world, number);
      return machine.install(runtime, { restart: 'always', process: kind });
    };
    const spawned = isNamed ? machines.map(spawnOn) : context.spawn(runtime, { restart: 'always' });
    const instances = spawned.map((each): Instance => ({
      spawned: each,
      hasStarted: false,
      isPrimary: false,
      isSynchronized: false,
      damagedFile: null,
      epoch: 0,
      warnings: [],
    }));
    for (const machine of machines) this.traceClients(machine, kind === 'server' ? serverPort : sentinelPort);
    return instances;
  }

  /**
   * Replication, monitoring and the queries of checks are not traced. A workload records its own operations.
   */
  private traceClients(machine: number, port: number): void {
    const { world } = this;
    tapConnections(world, { machine, port }, (client, localPort) => {
      const isOwn = [...this.servers, ...this.sentinels].some(({ spawned }) => spawned.host === client.root);
      return isOwn || world.isOver ? undefined : new CommandTap(client, localPort);
    });
  }

  private observe(host: ProcessHost, instance: Instance): PosixObserver {
    const { name, injector } = this.context;
    let configError: string[] | undefined;
    instance.hasStarted = instance.isSynchronized = false;
    // After a power loss, its replicas have not noticed yet that their connections are dead.
    if (instance.isPrimary)
      for (const each of this.servers)
        if (each.spawned.host?.status.leader === host.machine.number) each.isSynchronized = false;
    // A process that fails at every start is reported with the reason of its last complete attempt.
    const warnings: string[] = [];
    return {
      onLog: (line) => {
        const [, role = '', level = '#', text = line] = logLine.exec(line) ?? [];
        if (text.trim() === '') return;
        if (level === '#' && warnings.push(text) > 0) instance.warnings = warnings;
        configError?.push(text);
        // Valkey rewrites the file later, so only an error at the first start is the user's.
        if (text.includes('FATAL CONFIG FILE ERROR') && host.machine.incarnation === 1) configError = [];
        if (startedLine.test(text)) instance.hasStarted = true;
        instance.damagedFile ??= damagedLine.exec(text)?.[1] ?? null;
        if (synchronizedLine.test(text)) instance.isSynchronized = true;
        else if (disconnectedLine.test(text)) instance.isSynchronized = false;
        if (instance.hasStarted && (role === 'M' || role === 'S'))
          this.updateRole(host, instance, role, text);
        host.log(text, { level: level === '#' ? 'warning' : 'info' });
      },
      onExit(_, code) {
        // Some directives, such as a missing `aclfile`, fail only later in the start.
        const isUnprovoked = code === 1 && !instance.hasStarted && injector.record.length === 0;
        if (configError === undefined && !isUnprovoked) return;
        const reason =
          configError?.filter((text) => !text.startsWith('Reading the configuration')) ??
          warnings.slice(-warningsShown);
        throw new UsageError(`machines.${name}: Valkey rejects its configuration:\n${reason.join('\n')}`);
      },
    };
  }

  private updateRole(host: ProcessHost, instance: Instance, role: 'M' | 'S', text: string): void {
    // The line that reports the start has the role from the configuration file.
    const isPromoted = role === 'M' && !instance.isPrimary && !startedLine.test(text);
    instance.isPrimary = role === 'M';
    if (this.settings.replicas === 0) return;
    if (isPromoted) instance.epoch = ++this.promotions;
    const address = followsLine.exec(text)?.[1];
    const followed = this.servers.find(({ spawned }) => addressOf(spawned.number) === address);
    const leader = instance.isPrimary
      ? instance.spawned.number
      : (followed?.spawned.number ?? host.status.leader);
    if (followed !== undefined) instance.epoch = followed.epoch;
    host.setStatus({
      role: instance.isPrimary ? 'leader' : 'follower',
      epoch: instance.epoch,
      leader: leader ?? 0,
    });
  }
}
