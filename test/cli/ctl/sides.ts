/**
 * The four combinations under test: etcdctl and `detcd etcd ctl`, each against etcd and `detcd etcd serve`.
 */
import { EtcdProcess } from '../../support/etcd_process.ts';
import { InProcessDetcd } from '../../core/serve/in_process_detcd.ts';
import { asEtcd34 } from '../../support/since_etcd34.ts';
import type { CommandResult } from '../../core/serve/etcdctl.ts';
import type { Step } from '../../core/serve/sequences.ts';
import { type Program, programs, runWith } from './programs.ts';

/** A client program and a server, with the ids of the most recently created lease and member. */
export class Side {
  readonly name: string;
  readonly program: Program;
  readonly url: string;
  private readonly server: EtcdProcess | InProcessDetcd;
  private lease = 'no lease';
  private member = 'no member';

  private constructor(program: Program, server: EtcdProcess | InProcessDetcd) {
    this.name = `${program} of ${server instanceof EtcdProcess ? 'etcd' : 'detcd'}`;
    this.program = program;
    this.server = server;
    this.url = server.url;
  }

  /** Starts all four. The first, etcdctl against etcd, is the reference. */
  static async startAll(): Promise<readonly Side[]> {
    const options = { args: ['--bcrypt-cost=4'] };
    const sides: Side[] = [];
    for (const program of programs) {
      sides.push(new Side(program, await EtcdProcess.start(options)));
      sides.push(new Side(program, await InProcessDetcd.start(options)));
    }
    return sides;
  }

  run(args: readonly string[], input?: string): Promise<CommandResult> {
    const endpoint = `--endpoints=${this.url}`;
    return runWith(this.program, [endpoint, ...args], input === undefined ? {} : { input });
  }

  /** Runs a step and returns its exit code and normalized output. */
  async take({ args, input }: Step): Promise<string> {
    const filled = args.map((word) => word.replace('$LEASE', this.lease).replace('$MEMBER', this.member));
    const ran = await this.run(filled, input);
    const [group, name] = args;
    if (group === 'lease' && name === 'grant')
      this.lease = /lease ([0-9a-f]+) granted/.exec(ran.out)?.[1] ?? this.lease;
    if (group === 'member' && name === 'add')
      this.member = /Member +([0-9a-f]+) added/.exec(ran.out)?.[1] ?? this.member;
    const err = withoutLog(ran.err);
    // After an invalid flag, etcdctl prints its whole help, whereas `detcd etcd ctl` only refers to it. So
    // compare just the first line of the error.
    const isUsageError = flagError.test(err);
    const out = isUsageError ? '' : this.normalize(ran.out);
    const stderr = isUsageError
      ? (err.split('\n')[0] ?? '').replace(/"(etcdctl|detcd etcd ctl)"/, 'PROGRAM')
      : err;
    return `exit ${ran.status}\n${out}\n${this.normalize(stderr)}`;
  }

  normalize(text: string): string {
    const own = text
      .replaceAll(this.url, 'URL')
      .replaceAll(this.url.replace('http://', ''), 'ADDRESS')
      .replaceAll(this.lease, 'LEASE')
      .replaceAll(this.member, 'MEMBER');
    return normalised(this.server instanceof EtcdProcess ? own : asEtcd34(own));
  }

  end(): Promise<void> {
    return this.server.end();
  }
}

const flagError = /^Error: (unknown (shorthand )?flag|flag needs|invalid argument|bad flag|unknown command)/;

/** Drops the Go client's log lines and the stty warning from its password prompt. */
function withoutLog(text: string): string {
  const lines = text.split('\n').filter((line) => !/^(\{"level":|stty: )/.test(line) && line !== '');
  return lines.join('\n');
}

/** Masks ids, times, sizes and addresses. */
function normalised(text: string): string {
  return (
    text
      .replace(/("?(?:cluster_id|member_id|ID|id|leader|dbSize|dbSizeInUse|Lease|lease)"? ?: ?)\d+/g, '$1N')
      .replace(/("(?:ClusterID|MemberID|ID|Leader|DBSize|DBSizeInUse)" : )[0-9a-f]+/g, '$1N')
      .replace(/\b[0-9a-f]{13,16}\b/g, 'HEX')
      .replace(/ +HEX/g, ' HEX')
      // Mask Raft indexes, because a /health request adds a log entry in etcd but not in detcd.
      .replace(/(true, false, 2), \d+, \d+,/g, '$1, I, I,')
      .replace(/("?raft(?:Applied)?Index"?:|"Raft(?:Applied)?Index" : )\d+/g, '$1I')
      .replace(/(took(?:" ?: ?"| = )|"Took" : )[\d.]+[mµn]?s/g, '$1T')
      .replace(/remaining\(\d+s\)/g, 'remaining')
      .replace(/("TTL" : |"ttl":)\d+/g, '$1T')
      .replace(/\d+(\.\d+)? [kM]B/g, 'SIZE')
      .replace(/http:\/\/127\.0\.0\.1:(?:1|\d{4,5})\b/g, 'PEER')
      .replace(/^\+[-+]+\+$/gm, 'RULE')
      .replace(/\| +/g, '| ')
      .replace(/ +\|/g, ' |')
      .replace(/\| [\d.]+[mµ]?s \|/g, '| T |')
      .replace(/(\| true \| false \| 2) \| \d+ \| \d+ \|/g, '$1 | I | I |')
      // Treat these two errors as the same. A new member's id is derived from its URLs and the current
      // second, so adding a duplicate reports a duplicate id within the same second, and a duplicate URL
      // later.
      .replace('member ID already exist', 'Peer URLs already exists')
      // Sort a lease's attached keys, because etcd lists them in the random order of a Go map.
      .replace(
        /attached keys\(\[([^\]]*)\]\)/g,
        (_, keys: string) => `attached keys ${keys.split(' ').toSorted().join(' ')}`,
      )
  );
}

/** Sorts the tokens of output that is ordered by server-specific ids. */
export function inAnyOrder(text: string): string {
  const tokens = text.replace(/-{3,}/g, '').split(/[\s,|"{}[\]]+/);
  return tokens.toSorted((a, b) => (a < b ? -1 : a > b ? 1 : 0)).join('\n');
}
