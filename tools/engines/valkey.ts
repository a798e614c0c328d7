// Builds valkey-server, which is also the Sentinel. Valkey has no configure step, and its makefile chooses
// features by the machine that it runs on, so this module compiles the makefile's list of files itself.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { threadLocalFlags } from './shim/link.ts';
import { assemble, link } from './assemble.ts';
import { cFiles, type Compiler } from './compiler.ts';
import { sources, unpack } from './sources.ts';
import { stage } from './stage.ts';

const common = [
  '-std=gnu11',
  '-fno-strict-aliasing',
  // WebAssembly has no common symbols, so the function pointers of the module API are weak instead.
  '-DVALKEYMODULE_ATTR_COMMON=__attribute__((weak))',
  ...threadLocalFlags,
];
const includes = (...directories: string[]) => directories.map((directory) => `-I${directory}`);

/** The flags of each part, as in Valkey's makefiles. */
const flags = {
  server: [
    ...common,
    '-DLUA_ENABLED',
    '-DSTATIC_LUA=1',
    ...includes('src', 'deps/libvalkey/include', 'deps/hdr_histogram', 'deps/fpconv', 'deps/fast_float'),
  ],
  scripting: [...common, '-D_GNU_SOURCE', '-DSTATIC_LUA=1', ...includes('deps/lua/src', 'deps/fpconv')],
  lua: [...common, '-DLUA_ANSI', '-DENABLE_CJSON_GLOBAL', '-DLUA_USE_MKSTEMP'],
  client: [...common, ...includes('deps/libvalkey/include/valkey', 'src')],
  numbers: [...common, '-DHDR_MALLOC_INCLUDE="hdr_redis_malloc.h"'],
};

function serverFiles(root: string) {
  const makefile = readFileSync(join(root, 'src/Makefile'), 'utf8').replaceAll('\\\n', ' ');
  const lists = (makefile.match(/^ENGINE_(SERVER|TRACE)_OBJ = .*/gm) as string[]).join(' ');
  return [...lists.matchAll(/(\S+)\.o\b/g)].map(([, name]) => `src/${name}.c`);
}

/** Returns the source tree, with `server.a` and `dependencies.a` in it. */
function compile(compiler: Compiler) {
  const inputs = [sources.valkey.sha256, compiler.identity, flags];
  return stage({ name: 'valkey', title: 'Compiling Valkey', inputs }, async (step) => {
    const root = step.directory;
    await unpack(step, sources.valkey);
    // The script records the commit of any repository around it.
    const env = { ...compiler.env, GIT_DIR: join(root, '.git') };
    await step.run('sh', ['mkreleasehdr.sh'], { cwd: join(root, 'src'), env });
    await compiler.library(step, root, 'server.a', [
      { files: serverFiles(root), flags: flags.server },
      { files: cFiles(root, 'src/modules/lua'), flags: flags.scripting },
    ]);
    await compiler.library(step, root, 'dependencies.a', [
      { files: cFiles(root, 'deps/lua/src', ['lua.c', 'luac.c', 'print.c']), flags: flags.lua },
      {
        files: cFiles(root, 'deps/libvalkey/src', ['tls.c', 'rdma.c', 'sds.c', 'dict.c']),
        flags: flags.client,
      },
      {
        files: [...cFiles(root, 'deps/hdr_histogram'), ...cFiles(root, 'deps/fpconv')],
        flags: flags.numbers,
      },
    ]);
  });
}

/** The server loads its Lua module with dlopen(NULL). */
const luaEntryPoints = ['ValkeyModule_OnLoad_lua', 'ValkeyModule_OnUnload_lua'];

/** The recipe of the engine. `build` returns the directories of its package and of the source tree. */
export const valkey = {
  sources: [sources.valkey] as const,
  tools: ['tar', 'gzip'],
  async build(compiler: Compiler) {
    const tree = await compile(compiler);
    const server = await link(compiler, 'valkey-server', {
      inputs: ['--whole-archive', join(tree, 'server.a'), '--no-whole-archive', join(tree, 'dependencies.a')],
      modules: { '': Object.fromEntries(luaEntryPoints.map((name) => [name, name])) },
    });
    const directory = await assemble(compiler, 'valkey', {
      sources: this.sources,
      programs: { '/usr/local/bin/valkey-server': server },
      licenses: {
        valkey: join(tree, 'COPYING'),
        lua: join(tree, 'deps/lua/COPYRIGHT'),
        libvalkey: join(tree, 'deps/libvalkey/COPYING'),
        'hdr-histogram': join(tree, 'deps/hdr_histogram/LICENSE.txt'),
        fpconv: join(tree, 'deps/fpconv/LICENSE.txt'),
      },
      noticeDirectories: ['src', 'deps/lua/src', 'deps/libvalkey/src', 'deps/fast_float'].map((path) =>
        join(tree, path),
      ),
    });
    return { directory, tree };
  },
};
