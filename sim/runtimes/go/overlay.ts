/**
 * The changes that connect a Go program to the simulator. They reach the compiler through
 * `go build -overlay`, so no file of the user or of Go is changed on disk, and no line of Go's own source is
 * stored here.
 *
 * - The standard library gets the files in `overlay/`, and calls to them at the start of some functions. An
 *   edit never adds a line, so stack traces keep their line numbers.
 * - Those that concern goroutines, clocks and randomness are in scheduling_edits.ts.
 * - It also gets the system calls of Linux (linux_library.ts).
 * - Other packages get the files that Linux would compile (linux_files.ts).
 *
 * Any change to the standard library's part recompiles every program, and changes the runs of all seeds.
 */
import { existsSync, readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { fileURLToPath } from 'node:url';
import { packageRoot } from '../../../core/host/package_root.ts';
import { UsageError } from '../../base/input.ts';
import { declaredNames } from './declarations.ts';
import { portToLinux } from './linux_library.ts';
import { editScheduling, type Prologues, schedulingFiles, schedulingPrologues } from './scheduling_edits.ts';
import { editTestOwners } from './test_owners.ts';
import type { Toolchain } from './toolchain.ts';

/** The new contents of files, by path. */
export type Overlay = Map<string, string>;

/** The name of an added file. Its suffix is a build constraint. */
const addedName = 'detcd_wasip1.go';

/** Returns the source of a file in `overlay/`. */
export const overlayFile = (name: string): string =>
  readFileSync(fileURLToPath(new URL(`sim/runtimes/go/overlay/${name}`, packageRoot)), 'utf8');

const unsupported = (feature: string): string => `SimUnsupported("${feature}")`;

/** The statements that are put at the start of functions, by file and function. */
const prologues: Prologues = {
  'runtime/os_wasm.go': { osinit: 'simStart()' },
  'runtime/proc.go': { getGodebugEarly: 'return "", false' },
  // On WebAssembly, a traceback from the scheduler's stack runs past its end, and can crash the program.
  'runtime/mprof.go': { mProf_Malloc: 'if getg() == mp.g0 { return }' },
  'runtime/panic.go': { startpanic_m: 'simCrash()' },
  // It would spin.
  'runtime/sigqueue.go': { signalWaitUntilIdle: 'return' },
  'os/signal/signal_unix.go': {
    loop: 'simLoop()',
    enableSignal: 'simSetSignal(int32(sig), simNotify)',
    disableSignal: 'simSetSignal(int32(sig), simDefault)',
    ignoreSignal: 'simSetSignal(int32(sig), simIgnore)',
    signalIgnored: 'return simDisposition(int32(sig)) == simIgnore',
  },
  // WebAssembly's 64 KiB would become the page size of databases.
  'runtime/runtime.go': { syscall_Getpagesize: 'return 4096' },
  'os/executable_wasm.go': { executable: 'return Args[0], nil' },
  'os/pipe_wasm.go': { Pipe: `return nil, nil, NewSyscallError("pipe", syscall.${unsupported('pipes')})` },
  'syscall/syscall_wasip1.go': {
    Sysctl: 'if key == "kern.hostname" { return simHost(), nil }',
  },
  'syscall/tables_wasip1.go': { errnoErr: 'e = simFinish(e)' },
  'syscall/net_wasip1.go': {
    SetsockoptInt: 'return errnoErr(simSetSocketOption(int32(fd), int32(level), int32(opt), int32(value)))',
  },
  'net/net_fake.go': { socket: 'return simSocket(ctx, net, family, laddr, raddr, ctrlCtxFn)' },
  'net/lookup_unix.go': {
    lookupIP: 'if r.simIsDefault(ctx) { return simLookupIP(network, host) }',
    lookupHost: 'return r.simLookupHost(ctx, host)',
    lookupCNAME: 'if r.simIsDefault(ctx) { return simLookupCNAME(ctx, name) }',
    lookupAddr: 'if r.simIsDefault(ctx) { return simLookupAddr(ctx, addr) }',
  },
  'net/dnsclient_unix.go': { lookup: 'if r.simIsDefault(ctx) { return simLookupOther(ctx, name) }' },
  'net/interface_stub.go': {
    interfaceTable: 'return simInterfaces(ifindex), nil',
    interfaceAddrTable: 'return simInterfaceAddresses(ifi), nil',
  },
  'net/sockoptip_stub.go': {
    setIPv4MulticastInterface: 'return nil',
    setIPv6MulticastInterface: 'return nil',
    setIPv4MulticastLoopback: 'return fd.simLoop(v)',
    setIPv6MulticastLoopback: 'return fd.simLoop(v)',
    joinIPv4Group: 'return fd.simJoin(ip)',
    joinIPv6Group: 'return fd.simJoin(ip)',
  },
  'time/zoneinfo_wasip1.go': { initLocal: 'if simInitLocal() { return }' },
  'os/exec/lp_wasm.go': { lookPath: 'simReportChild()' },
  'os/exec/exec.go': { Start: 'c.simRefuse()' },
  'net/sockopt_fake.go': {
    setReadBuffer: 'return fd.simSetOption(syscall.SOL_SOCKET, syscall.SO_RCVBUF, bytes)',
    setWriteBuffer: 'return fd.simSetOption(syscall.SOL_SOCKET, syscall.SO_SNDBUF, bytes)',
    setLinger: 'return fd.simSetOption(syscall.SOL_SOCKET, syscall.SO_LINGER, sec)',
    setKeepAlive:
      'on := 0; if keepalive { on = 1 }; return fd.simSetOption(syscall.SOL_SOCKET, syscall.SO_KEEPALIVE, on)',
  },
  'net/tcpsockopt_stub.go': {
    setNoDelay: 'return nil',
    setKeepAliveIdle: 'return fd.simSetSeconds(syscall.TCP_KEEPIDLE, d, defaultTCPKeepAliveIdle)',
    setKeepAliveInterval: 'return fd.simSetSeconds(syscall.TCP_KEEPINTVL, d, defaultTCPKeepAliveInterval)',
    setKeepAliveCount: 'return fd.simSetCount(syscall.TCP_KEEPCNT, n, defaultTCPKeepAliveCount)',
  },
};

/**
 * Returns the changes to the standard library. Only with `isUserCode` does it report the panics that a
 * program handles, and the test of each goroutine. Throws UsageError if a place to edit is missing.
 */
export function standardOverlay(
  { root, version }: Pick<Toolchain, 'root' | 'version'>,
  isUserCode = true,
): Overlay {
  const overlay: Overlay = new Map();
  const pathOf = (file: string): string => join(root, 'src', file);
  const find = (file: string): string | undefined =>
    overlay.get(pathOf(file)) ?? (existsSync(pathOf(file)) ? readFileSync(pathOf(file), 'utf8') : undefined);
  const edit = (file: string, anchor: RegExp, replace: (match: string) => string): void => {
    const source = find(file) ?? '';
    if (!anchor.test(source))
      throw new UsageError(
        `detcd cannot adapt the standard library of ${version}: src/${file} has no match for ${anchor}. Unless you have changed that file, this Go is newer than detcd: upgrade detcd, or select an earlier patch release with GOTOOLCHAIN.`,
      );
    overlay.set(pathOf(file), source.replace(anchor, replace));
  };
  for (const [file, functions] of [prologues, schedulingPrologues].flatMap((each) => Object.entries(each)))
    for (const [name, statement] of Object.entries(functions))
      edit(
        file,
        new RegExp(`^func (?:\\([^)]*\\) )?${name}\\(.*?\\{`, 'm'),
        (head) => `${head} ${statement};`,
      );
  editScheduling(edit);
  for (const [folder, names] of Object.entries(schedulingFiles))
    for (const name of names)
      overlay.set(
        pathOf(`${folder}/${name}_${addedName}`),
        overlayFile(`${name}.go`).replace(/^package \w+/m, `package ${posix.basename(folder)}`),
      );
  // Go marks and escapes parts of a test's log for `go tool test2json`, which does not read it here.
  edit('testing/testing.go', /^func \(o \*outputWriter\) writeLine[^]*?^\}/m, (body) =>
    body.replaceAll('o.c.chatty.json', 'false'),
  );
  edit('runtime/rt0_wasip1_wasm.s', /^TEXT _rt0_wasm_wasip1\(.*/m, () => overlayFile('pause.s'));
  // One thread needs no barrier, so the compiler may inline these. `Casp1` would bring a write barrier along.
  edit('internal/runtime/atomic/atomic_wasm.go', /^\/\/go:noinline(?=\nfunc (?!Casp1))/gm, () => '//');
  edit('net/fd_fake.go', /netfd = newFD.*/, (line) => `${line}; netfd.simName(fd)`);
  edit('net/fd_fake.go', /"fd_(?:read|write)"/g, (name) => name.replace('fd_', ''));
  // Programs see Linux. SimGOOS is the compiler's target.
  edit('runtime/extern.go', /(?<=^const GOOS string = ).*/m, () => '"linux"; const SimGOOS = goos.GOOS');
  edit('runtime/extern.go', /(?<=return frame\.PC, )frame\.File/, (file) => `simCallerFile(${file})`);
  edit('runtime/proc.go', /fn := main_main/, (line) => `simMain(); ${line}`);
  if (isUserCode) {
    edit('runtime/panic.go', /p\.recovered = true/, (line) => `simReportPanic(false); ${line}`);
    edit('runtime/proc.go', /^func os_beforeExit\(.*\{/m, (head) => `${head} simReportPanic(true);`);
    overlay.set(pathOf(`runtime/recover_${addedName}`), overlayFile('recover.go'));
    editTestOwners(edit, (folder, name) => `${folder}/${name}_${addedName}`);
    overlay.set(pathOf(`runtime/test_owners_${addedName}`), overlayFile('test_owners.go'));
  }
  for (const name of ['lookup', 'listgroups'])
    edit(`os/user/${name}_unix.go`, /os\.Open\(\w+\)/g, (call) => `simOrDefault(${call})`);
  for (const file of ['net/udp', 'net/names', 'time/time', 'os/user/user', 'os/exec/exec'])
    overlay.set(
      pathOf(`${posix.dirname(file)}/${posix.basename(file)}_${addedName}`),
      overlayFile(`${posix.basename(file)}.go`),
    );
  overlay.set(pathOf('runtime/netpoll_wasip1.go'), overlayFile('netpoll.go'));
  for (const folder of ['runtime', 'syscall', 'net', 'os/signal'])
    overlay.set(pathOf(`${folder}/${addedName}`), overlayFile(`${folder.replace('os/', '')}.go`));
  portToLinux({
    read(file) {
      edit(file, /^package /m, (same) => same);
      return overlay.get(pathOf(file)) as string;
    },
    write: (file, source) => void overlay.set(pathOf(file), source),
    ownNames: (folder) => ({
      declared: declaredNames(overlay.get(pathOf(`${folder}/${addedName}`)) ?? ''),
      hooked: Object.entries(prologues).flatMap(([file, functions]) =>
        posix.dirname(file) === folder ? Object.keys(functions) : [],
      ),
    }),
  });
  return overlay;
}
