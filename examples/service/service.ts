import { type Finding, msg } from 'detcd';
import { defineFault, field, type Service, type SpawnedProcess } from 'detcd/extend';
import { type Retention, type Server, serverRuntime } from './server.ts';

export const rotateKey = defineFault({
  kind: 'rotateKey',
  fields: { machine: field.machine },
  apply(machines: SpawnedProcess<Server>[], { machine }, cause) {
    const target = machines.find(({ number }) => number === machine);
    // `post` waits while the process is paused, and does nothing if the process dies first.
    target?.host?.post(() => target.process?.rotateKey(), 0, cause);
  },
  describe: ({ machine }, nameOf) => `rotate the key of ${nameOf(machine)}`,
  draw: (_machines, { machine }) => ({ machine }),
});

function findMissingKey({ host, process: server }: SpawnedProcess<Server>): Finding {
  if (host === null || server === null) return null;
  for (const [session, key] of server.sessions) {
    if (server.keys.has(key)) continue;
    const fields = { machine: host.name, session, key };
    return msg('login/key-missing', '{machine} deleted key {key}, which session {session} needs', fields);
  }
  return null;
}

/** Two independent login servers. */
export function loginService(retention: Retention): Service {
  return {
    kind: 'login',
    members: 2,
    membersMin: 1,
    faults: [rotateKey],
    create({ spawn }) {
      const machines = spawn(serverRuntime(retention));
      return {
        faultContext: machines,
        invariants: [
          {
            id: 'login/sessions-readable',
            guarantee: 'A server has the key of every live session.',
            check: () => machines.map(findMissingKey),
          },
        ],
      };
    },
  };
}
