/** `lease grant`, `revoke`, `timetolive`, `list` and `keep-alive`. */
import { errors } from '../../core/api/errors.ts';
import { type ResponseHeader, responseHeader } from '../../core/api/kv.ts';
import * as schema from '../../core/api/lease.ts';
import type {
  LeaseGrantResponse,
  LeaseKeepAliveResponse,
  LeaseLeasesResponse,
  LeaseRevokeResponse,
  LeaseTimeToLiveResponse,
} from '../../core/api/lease.ts';
import { encodeBase64 } from '../../core/base/base64.ts';
import { type ByteString, emptyByteString } from '../../core/base/bytes.ts';
import { CallFailure, type CtlClient } from './client.ts';
import type { Ctl, CtlCommand } from './command.ts';
import { badArgs, ctlExit, CtlFailure } from './failure.ts';
import { boolFlag } from './flags.ts';
import { parseInt64 } from './go_values.ts';
import { fieldLine, headerFields, join, lines, quotedFieldLine, type Shown, shownMessage } from './output.ts';
import { goJsonMembers } from './go_json.ts';
import { leaseHex } from './go_format.ts';
import { leaseIdOf, readValue } from './words.ts';

/** A request that failed ends the command with this code, and words around the reason. */
async function orEnd<Answer>(
  answer: Promise<Answer>,
  code: number,
  textOf: (reason: string) => string = (reason) => reason,
): Promise<Answer> {
  try {
    return await answer;
  } catch (error) {
    if (error instanceof CallFailure) throw new CtlFailure(code, textOf(error.message));
    throw error;
  }
}

const grantLease: CtlCommand = {
  name: 'lease grant',
  usage: 'TTL',
  summary: 'makes a lease of TTL seconds',
  async run(ctl, { words: [text, ...more] }) {
    if (text === undefined || more.length > 0) throw badArgs('lease grant command needs TTL argument');
    const ttl = readValue(
      () => Number(parseInt64(text)),
      (reason) => badArgs(`bad TTL (${reason})`),
    );
    const client = await ctl.connect();
    const textOf = (reason: string): string => `failed to grant lease (${reason})`;
    ctl.show(shownGrant(await orEnd(client.call('lease_grant', { TTL: ttl }), ctlExit.error, textOf)));
  },
};

const revokeLease: CtlCommand = {
  name: 'lease revoke',
  usage: 'LEASE',
  summary: 'ends a lease and deletes the keys that are attached to it',
  async run(ctl, { words: [text, ...more] }) {
    if (text === undefined || more.length > 0) throw badArgs('lease revoke command needs 1 argument');
    const ID = leaseIdOf(text, 'lease ID arg');
    const client = await ctl.connect();
    const textOf = (reason: string): string => `failed to revoke lease (${reason})`;
    ctl.show(shownRevoke(ID, await orEnd(client.call('lease_revoke', { ID }), ctlExit.error, textOf)));
  },
};

const timeToLive: CtlCommand = {
  name: 'lease timetolive',
  usage: '[flags] LEASE',
  summary: 'tells how long a lease still lives',
  flags: [boolFlag('keys', 'print the keys that are attached to it, too')],
  async run(ctl, { words: [text, ...more] }) {
    if (text === undefined || more.length > 0)
      throw badArgs('lease timetolive command needs lease ID as argument');
    const ID = leaseIdOf(text, 'lease ID arg');
    const keys = ctl.flags.isSet('keys');
    const client = await ctl.connect();
    const answer = await orEnd(client.call('lease_time_to_live', { ID, keys }), ctlExit.badConnection);
    ctl.show(shownTimeToLive(answer, keys));
  },
};

const listLeases: CtlCommand = {
  name: 'lease list',
  usage: '',
  summary: 'lists the leases',
  async run(ctl) {
    const client = await ctl.connect();
    ctl.show(shownLeases(await orEnd(client.call('lease_leases', {}), ctlExit.badConnection)));
  },
};

/** One renewal; null if the lease is not there. */
async function renew(client: CtlClient, ctl: Ctl, ID: bigint): Promise<number | null> {
  const answer = await orEnd(client.call('lease_keep_alive', { ID }), ctlExit.badConnection);
  if (answer.TTL <= 0) return null;
  ctl.show(shownKeepAlive(answer));
  return answer.TTL;
}

/** Whether somebody ends the command in this time. */
async function endsWithin(ctl: Ctl, ms: number): Promise<boolean> {
  let timer: NodeJS.Timeout | undefined;
  const over = new Promise<false>((resolve) => (timer = setTimeout(() => resolve(false), ms)));
  const ended = await Promise.race([over, ctl.io.interrupted.then(() => true)]);
  clearTimeout(timer);
  return ended;
}

const keepAlive: CtlCommand = {
  name: 'lease keep-alive',
  usage: '[flags] LEASE',
  summary: 'renews a lease again and again until it is gone',
  flags: [boolFlag('once', 'renew it once')],
  async run(ctl, { words: [text, ...more] }) {
    if (text === undefined || more.length > 0)
      throw badArgs('lease keep-alive command needs lease ID as argument');
    const ID = leaseIdOf(text, 'lease ID arg');
    const client = await ctl.connect();
    if (ctl.flags.isSet('once')) {
      if ((await renew(client, ctl, ID)) === null)
        throw new CtlFailure(ctlExit.badConnection, errors.leaseNotFound.message);
      return;
    }
    for (;;) {
      const ttl = await renew(client, ctl, ID);
      if (ttl === null) {
        if (ctl.flags.text('write-out') === 'simple') ctl.say(`lease ${leaseHex(ID)} expired or revoked.`);
        return;
      }
      if (await endsWithin(ctl, (ttl * 1000) / 3)) return;
    }
  },
};

export const leaseCommands: readonly CtlCommand[] = [
  grantLease,
  revokeLease,
  timeToLive,
  listLeases,
  keepAlive,
];

/** Most of the client's lease answers have the header's fields among their own. */
function flat(header: ResponseHeader, ...members: readonly string[]): string {
  return `{${[...goJsonMembers(responseHeader, header), ...members].join(',')}}`;
}

function shownGrant(response: LeaseGrantResponse): Shown {
  const { header, ID, TTL } = response;
  return {
    ...shownMessage(schema.leaseGrantResponse, response, {
      simple: () => lines(`lease ${leaseHex(ID)} granted with TTL(${TTL}s)`),
      fields: () => join([headerFields(header), fieldLine('ID', ID), fieldLine('TTL', TTL)]),
    }),
    json: () => flat(header, `"ID":${ID}`, `"TTL":${TTL}`, '"Error":""'),
  };
}

function shownRevoke(id: bigint, response: LeaseRevokeResponse): Shown {
  return shownMessage(schema.leaseRevokeResponse, response, {
    simple: () => lines(`lease ${leaseHex(id)} revoked`),
    fields: () => headerFields(response.header),
  });
}

function shownKeepAlive(response: LeaseKeepAliveResponse): Shown {
  const { header, ID, TTL } = response;
  return {
    ...shownMessage(schema.leaseKeepAliveResponse, response, {
      simple: () => lines(`lease ${leaseHex(ID)} keepalived with TTL(${TTL})`),
      fields: () => join([headerFields(header), fieldLine('ID', ID), fieldLine('TTL', TTL)]),
    }),
    json: () => flat(header, `"ID":${ID}`, `"TTL":${TTL}`),
  };
}

function timeToLiveLine(
  { ID, TTL, grantedTTL, keys }: LeaseTimeToLiveResponse,
  withKeys: boolean,
): ByteString {
  if (grantedTTL === 0) return lines(`lease ${leaseHex(ID)} already expired`);
  const attached = withKeys ? `, attached keys([${keys.join(' ')}])` : '';
  const text = `lease ${leaseHex(ID)} granted with TTL(${grantedTTL}s), remaining(${TTL}s)`;
  return `${text}${attached}\n` as ByteString;
}

function shownTimeToLive(response: LeaseTimeToLiveResponse, withKeys: boolean): Shown {
  const { header, ID, TTL, grantedTTL, keys } = response;
  const list = keys.length === 0 ? 'null' : `[${keys.map((key) => `"${encodeBase64(key)}"`).join(',')}]`;
  return {
    ...shownMessage(schema.leaseTimeToLiveResponse, response, {
      simple: () => timeToLiveLine(response, withKeys),
      fields: () =>
        join([
          headerFields(header),
          fieldLine('ID', ID),
          fieldLine('TTL', TTL),
          fieldLine('GrantedTTL', grantedTTL),
          ...keys.map((key) => quotedFieldLine('Key', key)),
        ]),
    }),
    json: () => flat(header, `"id":${ID}`, `"ttl":${TTL}`, `"granted-ttl":${grantedTTL}`, `"keys":${list}`),
  };
}

function shownLeases(response: LeaseLeasesResponse): Shown {
  const { header, leases } = response;
  return {
    ...shownMessage(schema.leaseLeasesResponse, response, {
      simple: () => lines(`found ${leases.length} leases`, ...leases.map(({ ID }) => leaseHex(ID))),
      fields: () =>
        join([
          headerFields(header),
          leases.length === 0 ? emptyByteString : join(leases.map(({ ID }) => fieldLine('ID', ID))),
        ]),
    }),
    json: () => flat(header, `"leases":[${leases.map(({ ID }) => `{"id":${ID}}`).join(',')}]`),
  };
}
