/**
 * The constants that the kernel shares with programs. They are those of Emscripten's headers: Linux's values,
 * except for errors, which have WASI's numbers. A system call returns an error as a negative number.
 */
import { WasiErrno } from '../../wasi_errno.ts';

/** The errors that the kernel returns. */
export const Errno = {
  ...WasiErrno,
  EOPNOTSUPP: 138,
  /** A signal interrupted the call. The program sees EINTR, unless the handler has SA_RESTART (signal(7)). */
  ERESTARTSYS: 512,
} as const;

/** Makes the current system call fail. Frequent errors, such as EAGAIN, are returned instead. */
export class SystemError extends Error {
  override readonly name = 'SystemError';
  readonly code: keyof typeof Errno;

  constructor(code: keyof typeof Errno) {
    super(code);
    this.code = code;
  }
}

/** The events of poll(2). */
export const Poll = { in: 1, out: 4, error: 8, hangUp: 0x10, invalid: 0x20, peerEnded: 0x2000 } as const;

/** The signals that services and the kernel refer to by name. */
export const Signal = {
  SIGHUP: 1,
  SIGINT: 2,
  SIGQUIT: 3,
  SIGILL: 4,
  SIGABRT: 6,
  SIGFPE: 8,
  SIGKILL: 9,
  SIGUSR1: 10,
  SIGSEGV: 11,
  SIGUSR2: 12,
  SIGPIPE: 13,
  SIGALRM: 14,
  SIGTERM: 15,
  SIGCHLD: 17,
  SIGCONT: 18,
  SIGSTOP: 19,
  SIGURG: 23,
  SIGWINCH: 28,
  SIGSYS: 31,
} as const;

/** The name of a signal, such as `SIGTERM`. */
export type SignalName = keyof typeof Signal;

/** The user and the group of every process and file. It is not root, as which Postgres refuses to run. */
export const userId = 1000;

/** Whether `flags` has a bit of `flag`. */
export const hasFlag = (flags: number, flag: number): boolean => (flags & flag) !== 0;
