#!/usr/bin/env node
import { existsSync } from 'node:fs';
import module from 'node:module';
import { fileURLToPath } from 'node:url';

const main = new URL('../dist/program/main.js', import.meta.url);
// A fresh clone sets itself up; a package comes built.
if (!existsSync(main)) await import('../tools/build.mjs');
// From Node 22.1 on the engine keeps what it has compiled for the next start. It lies beside the program, for it is trusted like the program:
// in a folder that everybody may write to, anybody could put something else there.
module.enableCompileCache?.(fileURLToPath(new URL('../dist/compile_cache', import.meta.url)));
await import(main.href);
