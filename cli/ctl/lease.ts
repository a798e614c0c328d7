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
import {
  fieldLine,
  headerFields,
  join,
  lines,
  quotedFieldLine,
  type CtlOutput,
  messageOutput,
} from './output.ts';
import { goJsonMembers } from './go_json.ts';
import { leaseHex } from './go_format.ts';
import { leaseIdOf, readValue } from './arguments.ts';

/** Awaits a call. If it fails, ends the command with exit code `code` and the message from `textOf`. */
async function orExit<Result>(
  result: Promise<Result>,
  code: number,
  textOf: (reason: string) => string = (reason) => reason,
): Promise<Result> {
  try {
    return await result;
  } catch (error) {
    if (error instanceof CallFailure) throw new CtlFailure(code, textOf(error.message));
    throw error;
  }
}

const grantLease: CtlCommand = {
  name: 'lease grant',
  usage: 'TTL',
  summary: 'creates a lease of TTL seconds',
  async run(ctl, { words: [text, ...more] }) {
    if (text === undefined || more.length > 0) throw badArgs('lease grant command needs TTL argument');
    const ttl = readValue(
      () => Number(parseInt64(text)),
      (reason) => badArgs(`bad TTL (${reason})`),
    );
    const client = await ctl.connect();
    const textOf = (reason: string): string => `failed to grant lease (${reason})`;
    ctl.show(grantOutput(await orExit(client.call('lease_grant', { TTL: ttl }), ctlExit.error, textOf)));
  },
};

const revokeLease: CtlCommand = {
  name: 'lease revoke',
  usage: 'LEASE',
  summary: 'revokes a lease and deletes its keys',
  async run(ctl, { words: [text, ...more] }) {
    if (text === undefined || more.length > 0) throw badArgs('lease revoke command needs 1 argument');
    const ID = leaseIdOf(text, 'lease ID arg');
    const client = await ctl.connect();
    const textOf = (reason: string): string => `failed to revoke lease (${reason})`;
    ctl.show(revokeOutput(ID, await orExit(client.call('lease_revoke', { ID }), ctlExit.error, textOf)));
  },
};

const timeToLive: CtlCommand = {
  name: 'lease timetolive',
  usage: '[flags] LEASE',
  summary: "prints a lease's remaining TTL",
  flags: [boolFlag('keys', 'also print the attached keys')],
  async run(ctl, { words: [text, ...more] }) {
    if (text === undefined || more.length > 0)
      throw badArgs('lease timetolive command needs lease ID as argument');
    const ID = leaseIdOf(text, 'lease ID arg');
    const keys = ctl.flags.isSet('keys');
    const client = await ctl.connect();
    const result = await orExit(client.call('lease_time_to_live', { ID, keys }), ctlExit.badConnection);
    ctl.show(timeToLiveOutput(result, keys));
  },
};

const listLeases: CtlCommand = {
  name: 'lease list',
  usage: '',
  summary: 'lists the leases',
  async run(ctl) {
    const client = await ctl.connect();
    ctl.show(leasesOutput(await orExit(client.call('lease_leases', {}), ctlExit.badConnection)));
  },
};

/**
 * Renews the lease once and prints the response. Returns the lease's TTL, or null if the lease does not
 * exist.
 */
async function renew(client: CtlClient, ctl: Ctl, ID: bigint): Promise<number | null> {
  const result = await orExit(client.call('lease_keep_alive', { ID }), ctlExit.badConnection);
  if (result.TTL <= 0) return null;
  ctl.show(keepAliveOutput(result));
  return result.TTL;
}

/** Waits up to `ms`. Returns true if the user interrupted the command. */
async function isInterruptedWithin(ctl: Ctl, ms: number): Promise<boolean> {
  let timer: NodeJS.Timeout | undefined;
  const over = new Promise<false>((resolve) => (timer = setTimeout(() => resolve(false), ms)));
  const ended = await Promise.race([over, ctl.io.interrupted.then(() => true)]);
  clearTimeout(timer);
  return ended;
}

const keepAlive: CtlCommand = {
  name: 'lease keep-alive',
  usage: '[flags] LEASE',
  summary: 'keeps renewing a lease until it is revoked or expires',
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
        if (ctl.flags.text('write-out') === 'simple')
          ctl.println(`lease ${leaseHex(ID)} expired or revoked.`);
        return;
      }
      if (await isInterruptedWithin(ctl, (ttl * 1000) / 3)) return;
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

/**
 * Formats a JSON object with the header's fields at the top level, followed by `members`. Most lease
 * responses of etcd's Go client embed the header like this.
 */
function flat(header: ResponseHeader, ...members: readonly string[]): string {
  return `{${[...goJsonMembers(responseHeader, header), ...members].join(',')}}`;
}

function grantOutput(response: LeaseGrantResponse): CtlOutput {
  const { header, ID, TTL } = response;
  return {
    ...messageOutput(schema.leaseGrantResponse, response, {
      simple: () => lines(`lease ${leaseHex(ID)} granted with TTL(${TTL}s)`),
      fields: () => join([headerFields(header), fieldLine('ID', ID), fieldLine('TTL', TTL)]),
    }),
    json: () => flat(header, `"ID":${ID}`, `"TTL":${TTL}`, '"Error":""'),
  };
}

function revokeOutput(id: bigint, response: LeaseRevokeResponse): CtlOutput {
  return messageOutput(schema.leaseRevokeResponse, response, {
    simple: () => lines(`lease ${leaseHex(id)} revoked`),
    fields: () => headerFields(response.header),
  });
}

function keepAliveOutput(response: LeaseKeepAliveResponse): CtlOutput {
  const { header, ID, TTL } = response;
  return {
    ...messageOutput(schema.leaseKeepAliveResponse, response, {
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

function timeToLiveOutput(response: LeaseTimeToLiveResponse, withKeys: boolean): CtlOutput {
  const { header, ID, TTL, grantedTTL, keys } = response;
  const list = keys.length === 0 ? 'null' : `[${keys.map((key) => `"${encodeBase64(key)}"`).join(',')}]`;
  return {
    ...messageOutput(schema.leaseTimeToLiveResponse, response, {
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

function leasesOutput(response: LeaseLeasesResponse): CtlOutput {
  const { header, leases } = response;
  return {
    ...messageOutput(schema.leaseLeasesResponse, response, {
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
