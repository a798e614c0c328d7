/** Data directories that upstream etcd wrote. newer_directories.long.test.ts regenerates them. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import { expect, onTestFinished } from 'vitest';
import { writeImage } from '../../cli/etcd/export.ts';
import { newestMeta } from '../../core/storage/backend/page.ts';
import type { DiskImage } from '../../sim/world/disk/image.ts';
import { detcdHere } from './run_here.ts';

/** The releases that have a fixture, by minor version. */
export const releases = [
  ['3.5', 'v3.5.0'],
  ['3.6', 'v3.6.18'],
  ['3.7', 'v3.7.5'],
] as const;

/** A fixture is a compressed JSON object, with the contents of each file in base64. */
const fixtureOf = (minor: string): URL => new URL(`testdata/etcd-${minor}.json.gz`, import.meta.url);

export function loadFixture(minor: string): DiskImage {
  const files = JSON.parse(gunzipSync(readFileSync(fixtureOf(minor))).toString()) as Record<string, string>;
  return {
    directories: ['member', 'member/snap', 'member/wal'],
    files: Object.entries(files).map(([path, text]) => ({ path, bytes: Buffer.from(text, 'base64') })),
  };
}

export function saveFixture(minor: string, { files }: DiskImage): void {
  const texts = files.map(({ path, bytes }) => {
    // bbolt reserves 16 MiB beyond its last page.
    const meta = path.endsWith('/db') ? newestMeta(bytes) : null;
    const used = meta === null ? bytes : bytes.subarray(0, meta.highWater * meta.pageBytes);
    return [path, Buffer.from(used).toString('base64')];
  });
  writeFileSync(fixtureOf(minor), gzipSync(JSON.stringify(Object.fromEntries(texts)), { level: 9 }));
}

/** Writes an image to a directory that lasts as long as the test. */
export function directoryOf(image: DiskImage): string {
  const path = mkdtempSync(join(tmpdir(), 'detcd-newer-'));
  onTestFinished(() => rmSync(path, { recursive: true }));
  writeImage(path, image);
  return path;
}

/** Checks that the tools understand all of a directory, which is that of a member of three with a snapshot. */
export function expectReadable(path: string, minor: string): void {
  const json = (...args: string[]): unknown => {
    const { code, out, err } = detcdHere(...args, '--json');
    expect({ code, err }).toEqual({ code: 0, err: '' });
    return JSON.parse(out);
  };
  const logs = json('etcd', 'dump-logs', path) as { entries: { kind: string; text: string }[] };
  expect(logs).toMatchObject({
    damage: null,
    snapFiles: expect.arrayContaining([expect.objectContaining({ status: 'valid' })]),
  });
  expect(logs.entries.filter(({ kind, text }) => kind === 'unknown' || /field \d/.test(text))).toEqual([]);
  expect(logs.entries.map(({ kind }) => kind)).toEqual(
    expect.arrayContaining(['conf change', 'empty', 'request']),
  );
  expect(json('etcd', 'dump-db', path, 'cluster')).toMatchObject({
    pairs: [{ text: `clusterVersion: "${minor}.0"` }],
  });
  expect(json('etcd', 'import', path, '--check')).toMatchObject({
    version: `${minor}.0`,
    faults: [],
    members: { length: 3 },
  });
}
