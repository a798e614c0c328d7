// Builds the libraries that PostgreSQL's extensions need: OpenSSL's libcrypto for pgcrypto, and util-linux's
// libuuid for uuid-ossp.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Compiler } from './compiler.ts';
import { sources, unpack } from './sources.ts';
import { stage } from './stage.ts';

/** pgcrypto uses only digests, block ciphers and big numbers. */
const opensslOmitted = `
  apps argon2 aria asm async atexit autoerrinit autoload-config cached-fetch camellia chacha cmac cmp cms comp ct
  dgram dh docs dsa dso ec engine err filenames http idea legacy md4 mdc2 ml-dsa ml-kem module ocb ocsp poly1305
  posix-io quic rc2 rc4 rfc3779 scrypt secure-memory seed shared siphash siv slh-dsa sm2 sm4 sock srp tests
  thread-pool threads ts ui-console whirlpool`
  .trim()
  .split(/\s+/);

const opensslArguments = [
  'linux-generic32',
  '--with-rand-seed=devrandom',
  'CFLAGS=-O1',
  ...opensslOmitted.map((name) => `no-${name}`),
];

/** Returns OpenSSL's source tree, with `libcrypto.a` in it. */
export function compileLibcrypto(compiler: Compiler) {
  const inputs = [sources.openssl.sha256, compiler.identity, opensslArguments];
  return stage({ name: 'openssl', title: 'Compiling libcrypto (about 700 files)', inputs }, async (step) => {
    if (!existsSync(join(step.directory, 'Makefile'))) {
      await unpack(step, sources.openssl);
      await step.run('perl', ['Configure', ...opensslArguments], { env: compiler.env });
    }
    await compiler.make(step, ['build_generated']);
    await compiler.make(step, ['libcrypto.a']);
  });
}

/** The features that util-linux's configure script would find. It is not run, because it tests for a hundred programs. */
const uuidFeatures = `
  DECL__SC_HOST_NAME_MAX DIRFD ERR_H ERRX MEMPCPY NANOSLEEP REALLOCARRAY SRANDOM STDLIB_H STRNCHR STRNDUP STRNLEN SYS_FILE_H
  SYS_TIME_H SYSCONF UNISTD_H USLEEP`
  .trim()
  .split(/\s+/);

const uuidGroup = {
  files: [
    ...['gen_uuid', 'pack', 'unpack', 'unparse', 'predefined'].map((name) => `libuuid/src/${name}.c`),
    'lib/randutils.c',
  ],
  flags: [
    '-D_GNU_SOURCE',
    '-D_PATH_LOCALSTATEDIR="/var"',
    '-Iinclude',
    '-Ilibuuid/src',
    ...uuidFeatures.map((name) => `-DHAVE_${name}=1`),
  ],
};

/** Returns util-linux's source tree, with `libuuid.a` in it. */
export function compileLibuuid(compiler: Compiler) {
  const inputs = [sources.utilLinux.sha256, compiler.identity, uuidGroup];
  return stage({ name: 'util-linux', title: 'Compiling libuuid', inputs }, async (step) => {
    await unpack(step, sources.utilLinux);
    await compiler.library(step, step.directory, 'libuuid.a', [uuidGroup]);
  });
}
