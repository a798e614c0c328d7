/** The `user` and `auth` commands. */
import * as schema from '../../core/api/auth.ts';
import type { UserGetResponse, UserListResponse } from '../../core/api/auth.ts';
import { errors } from '../../core/api/errors.ts';
import { fromText, toText } from '../../core/base/bytes.ts';
import { CallFailure } from './client.ts';
import type { Ctl, CtlCommand } from './command.ts';
import { badArgs } from './failure.ts';
import { boolFlag, textFlag } from './flags.ts';
import { lines, type CtlOutput, messageOutput } from './output.ts';
import { confirmationOutput, roleOutput } from './role.ts';

function userNameArgument(words: readonly string[], command: string): string {
  const [name, ...more] = words;
  if (name === undefined || more.length > 0)
    throw badArgs(`user ${command} command requires user name as its argument`);
  return name;
}

/** Prompts twice on the terminal. With --interactive=false, reads the first word of stdin instead. */
async function promptPassword(ctl: Ctl, name: string): Promise<string> {
  if (!ctl.flags.isSet('interactive')) return ((await ctl.io.readLine()) ?? '').trim().split(/\s+/)[0] ?? '';
  const first = await ctl.io.readSecret(`Password of ${name}: `);
  if (first === '') throw badArgs('empty password');
  const second = await ctl.io.readSecret(`Type password of ${name} again for confirmation: `);
  if (first !== second) throw badArgs('given passwords are different');
  return first;
}

const addUser: CtlCommand = {
  name: 'user add',
  usage: '[flags] NAME[:PASSWORD]',
  summary: 'adds a user; prompts for the password if none is given',
  flags: [
    boolFlag('interactive', 'prompt for the password; if false, read it from stdin', 'true'),
    textFlag('new-user-password', 'the password'),
    boolFlag('no-password', 'create a user that can authenticate only by certificate'),
  ],
  async run(ctl, { words }) {
    const given = userNameArgument(words, 'add');
    const colon = given.indexOf(':');
    const flagged = ctl.flags.text('new-user-password');
    const noPassword = ctl.flags.isSet('no-password');
    const holdsPassword = flagged === '' && !noPassword && colon >= 0;
    const name = holdsPassword ? given.slice(0, colon) : given;
    if (holdsPassword && name === '') throw badArgs('empty user name is not allowed');
    let password = flagged;
    if (noPassword) password = '';
    else if (holdsPassword) password = given.slice(colon + 1);
    else if (flagged === '') password = await promptPassword(ctl, name);
    const client = await ctl.connect();
    const response = await client.call('user_add', {
      name: fromText(name),
      password: fromText(password),
      options: { no_password: noPassword },
    });
    ctl.show(confirmationOutput(`User ${name} created`, response));
  },
};

const removeUser: CtlCommand = {
  name: 'user delete',
  usage: 'NAME',
  summary: 'deletes a user',
  async run(ctl, { words }) {
    const name = userNameArgument(words, 'delete');
    const client = await ctl.connect();
    ctl.show(
      confirmationOutput(`User ${name} deleted`, await client.call('user_delete', { name: fromText(name) })),
    );
  },
};

const getUser: CtlCommand = {
  name: 'user get',
  usage: '[flags] NAME',
  summary: "prints a user's roles",
  flags: [boolFlag('detail', 'also print the permissions of each role')],
  async run(ctl, { words }) {
    const name = userNameArgument(words, 'get');
    const client = await ctl.connect();
    const response = await client.call('user_get', { name: fromText(name) });
    if (!ctl.flags.isSet('detail')) {
      ctl.show(userOutput(name, response));
      return;
    }
    ctl.println(`User: ${name}`);
    for (const role of response.roles) {
      ctl.println('');
      ctl.show(roleOutput(toText(role), await client.call('role_get', { role })));
    }
  },
};

const listUsers: CtlCommand = {
  name: 'user list',
  usage: '',
  summary: 'lists the users',
  async run(ctl, { words }) {
    if (words.length > 0) throw badArgs('user list command requires no arguments');
    const client = await ctl.connect();
    ctl.show(usersOutput(await client.call('user_list', {})));
  },
};

const passwd: CtlCommand = {
  name: 'user passwd',
  usage: '[flags] NAME',
  summary: "changes a user's password",
  flags: [boolFlag('interactive', 'prompt for the password; if false, read it from stdin', 'true')],
  async run(ctl, { words }) {
    const name = userNameArgument(words, 'passwd');
    const password = await promptPassword(ctl, name);
    const client = await ctl.connect();
    const body = { name: fromText(name), password: fromText(password) };
    ctl.show(confirmationOutput('Password updated', await client.call('user_change_password', body)));
  },
};

const grantRole: CtlCommand = {
  name: 'user grant-role',
  usage: 'NAME ROLE',
  summary: 'grants a role to a user',
  async run(ctl, { words: [user, role, ...more] }) {
    if (user === undefined || role === undefined || more.length > 0)
      throw badArgs('user grant command requires user name and role name as its argument');
    const client = await ctl.connect();
    const response = await client.call('user_grant_role', { user: fromText(user), role: fromText(role) });
    ctl.show(confirmationOutput(`Role ${role} is granted to user ${user}`, response));
  },
};

const revokeRole: CtlCommand = {
  name: 'user revoke-role',
  usage: 'NAME ROLE',
  summary: 'revokes a role from a user',
  async run(ctl, { words: [name, role, ...more] }) {
    if (name === undefined || role === undefined || more.length > 0)
      throw badArgs('user revoke-role requires user name and role name as its argument');
    const client = await ctl.connect();
    const response = await client.call('user_revoke_role', { name: fromText(name), role: fromText(role) });
    ctl.show(confirmationOutput(`Role ${role} is revoked from user ${name}`, response));
  },
};

const enable: CtlCommand = {
  name: 'auth enable',
  usage: '',
  summary: 'enables authentication; grants the root role to root if needed',
  async run(ctl, { words }) {
    if (words.length > 0) throw badArgs('auth enable command does not accept any arguments');
    const client = await ctl.connect();
    try {
      await client.call('auth_enable', {});
    } catch (error) {
      if (!(error instanceof CallFailure && error.memberText === errors.rootRoleNotExist.message))
        throw error;
      const root = fromText('root');
      await client.call('role_add', { name: root });
      await client.call('user_grant_role', { user: root, role: root });
      await client.call('auth_enable', {});
    }
    ctl.println('Authentication Enabled');
  },
};

const disable: CtlCommand = {
  name: 'auth disable',
  usage: '',
  summary: 'disables authentication',
  async run(ctl, { words }) {
    if (words.length > 0) throw badArgs('auth disable command does not accept any arguments');
    const client = await ctl.connect();
    await client.call('auth_disable', {});
    ctl.println('Authentication Disabled');
  },
};

export const userCommands: readonly CtlCommand[] = [
  addUser,
  removeUser,
  getUser,
  listUsers,
  passwd,
  grantRole,
  revokeRole,
  enable,
  disable,
];

function userOutput(name: string, response: UserGetResponse): CtlOutput {
  const roles = response.roles.map((role) => ` ${toText(role)}`).join('');
  return messageOutput(schema.userGetResponse, response, {
    simple: () => lines(`User: ${name}`, `Roles:${roles}`),
  });
}

function usersOutput(response: UserListResponse): CtlOutput {
  return messageOutput(schema.userListResponse, response, {
    simple: () => lines(...response.users.map(toText)),
  });
}
