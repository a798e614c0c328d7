/**
 * The numbers that a program sees in `os.constants`, `fs.constants` and an error's `errno`. They are those of
 * Linux on x86-64. Node takes its own from the host, where some differ or are missing.
 */
import { constants as hostFiles } from 'node:fs';
import type { constants as host } from 'node:os';

/** Parses lines of a first number and the names that count up from it. `A=B` are two names of one number. */
function numbered(lines: string): Record<string, number> {
  return Object.fromEntries(
    lines.split('\n').flatMap((line) => {
      const [first, ...groups] = line.trim().split(' ');
      return groups.flatMap((names, at) => names.split('=').map((name) => [name, Number(first) + at]));
    }),
  );
}

export const errnos = numbered(`
  1 EPERM ENOENT ESRCH EINTR EIO ENXIO E2BIG ENOEXEC EBADF ECHILD EAGAIN=EWOULDBLOCK ENOMEM EACCES EFAULT
  16 EBUSY EEXIST EXDEV ENODEV ENOTDIR EISDIR EINVAL ENFILE EMFILE ENOTTY ETXTBSY EFBIG ENOSPC ESPIPE EROFS
  31 EMLINK EPIPE EDOM ERANGE EDEADLK ENAMETOOLONG ENOLCK ENOSYS ENOTEMPTY ELOOP
  42 ENOMSG EIDRM
  60 ENOSTR ENODATA ETIME ENOSR
  67 ENOLINK
  71 EPROTO EMULTIHOP
  74 EBADMSG EOVERFLOW
  84 EILSEQ
  88 ENOTSOCK EDESTADDRREQ EMSGSIZE EPROTOTYPE ENOPROTOOPT EPROTONOSUPPORT
  95 ENOTSUP=EOPNOTSUPP
  97 EAFNOSUPPORT EADDRINUSE EADDRNOTAVAIL ENETDOWN ENETUNREACH ENETRESET ECONNABORTED ECONNRESET ENOBUFS
  106 EISCONN ENOTCONN
  110 ETIMEDOUT ECONNREFUSED
  113 EHOSTUNREACH EALREADY EINPROGRESS ESTALE
  122 EDQUOT
  125 ECANCELED`) as typeof host.errno;

export const signals = numbered(`
  1 SIGHUP SIGINT SIGQUIT SIGILL SIGTRAP SIGABRT=SIGIOT SIGBUS SIGFPE SIGKILL SIGUSR1 SIGSEGV SIGUSR2 SIGPIPE
  14 SIGALRM SIGTERM SIGSTKFLT SIGCHLD SIGCONT SIGSTOP SIGTSTP SIGTTIN SIGTTOU SIGURG SIGXCPU SIGXFSZ
  26 SIGVTALRM SIGPROF SIGWINCH SIGIO=SIGPOLL SIGPWR SIGSYS`) as typeof host.signals;

const linuxFiles = {
  O_CREAT: 0o100,
  O_EXCL: 0o200,
  O_NOCTTY: 0o400,
  O_TRUNC: 0o1000,
  O_APPEND: 0o2000,
  O_NONBLOCK: 0o4000,
  O_DSYNC: 0o10000,
  O_DIRECT: 0o40000,
  O_DIRECTORY: 0o200000,
  O_NOFOLLOW: 0o400000,
  O_NOATIME: 0o1000000,
  O_SYNC: 0o4010000,
  O_SYMLINK: undefined,
  UV_FS_O_FILEMAP: 0,
  S_IFBLK: 0o60000,
  S_IFSOCK: 0o140000,
  S_IRWXU: 0o700,
  S_IXUSR: 0o100,
  S_IRWXG: 0o70,
  S_IRGRP: 0o40,
  S_IWGRP: 0o20,
  S_IXGRP: 0o10,
  S_IRWXO: 0o7,
  S_IROTH: 0o4,
  S_IWOTH: 0o2,
  S_IXOTH: 0o1,
};

export const fileConstants = Object.fromEntries(
  Object.entries({ ...hostFiles, ...linuxFiles }).filter(([, value]) => value !== undefined),
) as typeof hostFiles;
