import type { Process, Runtime } from 'detcd/extend';

/** Which keys survive a rotation. `last-two` is the bug: a session can outlive two rotations. */
export type Retention = 'last-two' | 'while-in-use';

/** A login server. It keeps sessions in memory, each encrypted with the key that was newest at the login. */
export interface Server extends Process {
  readonly keys: ReadonlySet<number>;
  /** The key of each live session, by session id. */
  readonly sessions: ReadonlyMap<number, number>;
  rotateKey(): void;
}

const sessionLifetimeNs = 10e9;

export function serverRuntime(retention: Retention): Runtime<Server> {
  return {
    name: 'login-server',
    start(host) {
      let newestKey = 1;
      let lastSession = 0;
      const keys = new Set([newestKey]);
      const sessions = new Map<number, number>();
      return {
        keys,
        sessions,
        onRequest(_request, respond) {
          const session = ++lastSession;
          sessions.set(session, newestKey);
          host.setTimer(sessionLifetimeNs, () => sessions.delete(session));
          respond({ session });
        },
        rotateKey() {
          const retained = retention === 'last-two' ? [newestKey] : [...sessions.values()];
          for (const key of keys) if (!retained.includes(key)) keys.delete(key);
          keys.add(++newestKey);
          host.log(`keys ${[...keys].join(', ')}`);
        },
      };
    },
  };
}
