#!/usr/bin/env node
import { existsSync } from 'node:fs';
import module from 'node:module';
import { fileURLToPath } from 'node:url';

const main = new URL('../dist/program/main.js', import.meta.url);
// A fresh clone builds itself on first use. The published package is already built.
if (!existsSync(main)) await import('../tools/build.mjs');
// Node 22.1 and later can cache compiled code between starts. The cache is next to the program, not in a
// shared temporary directory, where another user could replace it.
module.enableCompileCache?.(fileURLToPath(new URL('../dist/compile_cache', import.meta.url)));
await import(main.href);
