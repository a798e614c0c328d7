// Builds the PostgreSQL server and initdb with their own configure script and makefiles.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Compiler } from './compiler.ts';
import { sources, unpack } from './sources.ts';
import { stage } from './stage.ts';

/** Where a simulated machine has the engine's files. */
export const prefix = '/usr/local/pgsql';

/** Headers and functions that Emscripten declares, but that the POSIX runtime does not provide. */
const absent = {
  header: ['execinfo_h', 'ifaddrs_h', 'sys_epoll_h', 'sys_personality_h', 'sys_prctl_h', 'sys_signalfd_h'],
  func: [
    'backtrace_symbols',
    'copy_file_range',
    'getauxval',
    'getifaddrs',
    'posix_fadvise',
    'posix_fallocate',
    'ppoll',
    'sync_file_range',
    'syncfs',
  ],
};

const configureArguments = [
  `--prefix=${prefix}`,
  '--host=wasm32-unknown-linux',
  '--with-template=linux',
  '--without-icu',
  '--without-readline',
  '--without-zlib',
  '--disable-rpath',
  'CFLAGS=-O1',
  'ZIC=zic',
  ...Object.entries(absent).flatMap(([kind, names]) => names.map((name) => `ac_cv_${kind}_${name}=no`)),
  // The runtime has these, and Emscripten's C library does not.
  ...['dlsym', 'sem_init', 'shm_open', 'shm_unlink', 'pthread_barrier_wait'].map(
    (name) => `ac_cv_search_${name}=none required`,
  ),
  // A computed goto becomes a slow switch in WebAssembly, and takes long to compile.
  'pgac_cv_computed_goto=no',
];

/** Makes each `CHECK_FOR_INTERRUPTS()` a point at which the runtime may preempt the process (hooks.c). */
export const preemptionFlag = '-DInterruptPending=(*posix_interrupt_pending())';

/** Returns the configured source tree, with the objects of the server and of initdb in it. */
export function compileServer(compiler: Compiler) {
  const inputs = [sources.postgres.sha256, compiler.identity, configureArguments, preemptionFlag];
  return stage(
    { name: 'postgres', title: 'Compiling PostgreSQL (about 1,100 files)', inputs },
    async (step) => {
      if (!existsSync(join(step.directory, 'src/Makefile.global'))) {
        await unpack(step, sources.postgres);
        step.progress = 'configuring';
        await step.run('./configure', configureArguments, { env: compiler.env });
      }
      await compiler.make(step, ['-C', 'src/backend', 'generated-headers']);
      await compiler.make(step, ['-C', 'src/port', 'libpgport.a', 'libpgport_srv.a']);
      await compiler.make(step, ['-C', 'src/common', 'libpgcommon.a', 'libpgcommon_srv.a']);
      // This file defines the variable that the flag replaces.
      await compiler.make(step, ['-C', 'src/backend/utils/init', 'globals.o']);
      // The makefile's own link only ends its work. The engine is linked from the objects that it lists.
      await compiler.make(step, [
        '-C',
        'src/backend',
        `COPT='${preemptionFlag}'`,
        'LDFLAGS_EX_BE=-Wl,--allow-undefined',
        'postgres',
      ]);
    },
  );
}
