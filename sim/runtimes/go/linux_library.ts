/**
 * Gives the standard library for wasip1 the system calls of Linux. Files of the installed Go's port to
 * linux/amd64 join its packages, and their declarations replace those of the same name. So `syscall` has all
 * of Linux's names, types and numbers, and its functions end in `Syscall6` of overlay/syscall.go.
 */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  declaredNames,
  withMappingsKeyedByStart,
  withoutConstraint,
  withoutDeclarations,
} from './declarations.ts';

/** The changes to one package. Each field is a list with spaces, and files have no extension. */
interface Port {
  /** The files that join it. */
  readonly linux: string;
  /** Its files that lose declarations. */
  readonly wasi: string;
  /** The declarations that stay as they are on wasip1. */
  readonly kept?: string;
  /** The declarations that are removed from both. */
  readonly removed?: string;
}

const ports: Readonly<Record<string, Port>> = {
  syscall: {
    linux: `badlinkname_unix exec_linux exec_unix flock_linux forkpipe2 linkname_unix lsf_linux netlink_linux
      rlimit rlimit_stub setuidgid_linux
      sockcmsg_linux sockcmsg_unix sockcmsg_unix_other syscall_linux syscall_linux_amd64 syscall_unix
      zerrors_linux_amd64 zsyscall_linux_amd64 zsysnum_linux_amd64 ztypes_linux_amd64`,
    wasi: 'fs_wasip1 net_fake net_wasip1 syscall_wasip1 tables_wasip1',
    // Sockets use them too, and they allocate nothing.
    kept: 'Accept Close CloseOnExec Read SetNonblock Write',
    removed: 'errorstr init setDefaultMode',
  },
  'internal/syscall/unix': {
    linux:
      'at at_fstatat at_sysnum_linux at_sysnum_newfstatat_linux fchmodat_linux renameat_sysnum_linux utimes',
    wasi: 'at_wasip1 utimes_wasip1',
  },
  'internal/poll': {
    linux: 'fd_unixjs',
    wasi: 'fd_wasip1',
    kept: 'SysFile SysFile.destroy SysFile.init',
    removed: 'FD.ReadDir direntNamlen direntNext direntReclen',
  },
  os: { linux: 'dirent_linux file_open_unix stat_linux', wasi: 'dirent_wasip1 file_open_wasip1 stat_wasip1' },
};

/** The files that still have to know that they run on wasip1, although `runtime.GOOS` is `linux`. */
const wasiFiles = ['net/conf.go', 'net/ipsock_posix.go', 'reflect/type.go'];

const words = (list = ''): string[] => list.match(/\S+/g) ?? [];

/** The standard library's sources, by path below GOROOT/src. */
export interface Library {
  read(file: string): string;
  write(file: string, source: string): void;
  /** Returns the names that the overlay declares or has hooked in a package. They stay. */
  ownNames(folder: string): { readonly declared: readonly string[]; readonly hooked: readonly string[] };
}

/** Makes the changes. */
export function portToLinux(library: Library): void {
  for (const [folder, port] of Object.entries(ports)) {
    const { declared, hooked } = library.ownNames(folder);
    const removed = [...declared, ...words(port.removed)];
    const notFromLinux = new Set([...removed, ...hooked, ...words(port.kept)]);
    const notFromWasi = new Set(removed);
    for (const name of words(port.linux)) {
      const source = withoutDeclarations(library.read(`${folder}/${name}.go`), notFromLinux);
      for (const each of declaredNames(source)) notFromWasi.add(each);
      library.write(`${folder}/${name}_detcd.go`, withMappingsKeyedByStart(withoutConstraint(source)));
    }
    for (const file of words(port.wasi).map((name) => `${folder}/${name}.go`))
      library.write(file, withoutDeclarations(library.read(file), notFromWasi));
  }
  for (const file of wasiFiles)
    library.write(file, library.read(file).replaceAll('runtime.GOOS', 'runtime.SimGOOS'));
}

/** Returns the names of Linux's system calls on amd64, by number. `root` is GOROOT. */
export function readSystemCallNames(root: string): ReadonlyMap<number, string> {
  // The list in `syscall` is frozen. Go's own copy of golang.org/x/sys has the later calls.
  const files = ['syscall', 'cmd/vendor/golang.org/x/sys/unix']
    .map((folder) => join(root, 'src', folder, 'zsysnum_linux_amd64.go'))
    .filter((path) => existsSync(path));
  const matches = files.flatMap((path) => [...readFileSync(path, 'utf8').matchAll(/SYS_(\w+) += (\d+)/g)]);
  return new Map(matches.map(([, name = '', number]) => [Number(number), name.toLowerCase()]));
}
