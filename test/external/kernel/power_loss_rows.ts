/**
 * Programs that lose power right after their last statement. Each starts with the durable file `d/f`, of 8 MiB,
 * and the empty directory `e`. An outcome lists the files that are left, each with the markers in it.
 */
import type { Scenario } from '../../../sim/run/scenario/scenario.ts';
import { type KernelRow, simulatedOutcomes } from './harness.ts';

export interface PowerLossRow extends KernelRow {
  /** The outcomes on ext4 and XFS with Linux 6.18, sorted. */
  readonly observed: readonly string[];
}

/** The markers are far apart, because Linux writes back a large folio as a whole. */
const programOf = (statements: string): string => `
  const { O_RDWR, O_CREAT, O_SYNC, O_DSYNC } = fs.constants;
  const offsets = { a: 0, b: 6 << 20, end: 8 << 20 };
  const open = (path, flags = 0) => fs.openSync(path, O_RDWR | O_CREAT | flags);
  const mark = (file, name) => fs.writeSync(file, '!', offsets[name]);
  const syncPath = (path) => fs.fsyncSync(fs.openSync(path));
  const describe = (path) => {
    const [file, byte] = [fs.openSync(path), Buffer.alloc(1)];
    const has = (name) => fs.readSync(file, byte, 0, 1, offsets[name]) === 1 && byte.toString() === '!';
    return [path, ...Object.keys(offsets).filter(has)].join(':');
  };
  if (fs.existsSync('e'))
    return fs.readdirSync('.', { recursive: true }).filter((path) => fs.statSync(path).isFile()).sort().map(describe);
  for (const path of ['d', 'e']) fs.mkdirSync(path);
  const f = open('d/f');
  fs.writeSync(f, Buffer.alloc(offsets.end, '.'));
  for (const path of ['d/f', 'd', 'e', '.']) syncPath(path);
  ${statements};
  return 'no power loss';`;

/** `unobserved` has the further outcomes that the manual allows. */
function row(name: string, statements: string, observed: string[], unobserved: string[] = []): PowerLossRow {
  const allowed = [...observed, ...unobserved];
  return {
    name,
    manual: 'fsync(2)',
    program: programOf(statements),
    observed,
    allowed,
    seeds: 4,
    durationMs: 300,
  };
}

const rename = `fs.renameSync('d/f', 'd/g')`;
const renameParent = `fs.renameSync('d', 'p')`;

export const powerLossRows: readonly PowerLossRow[] = [
  row('fsync persists a rename of its file', `${rename}; fs.fsyncSync(f)`, ['d/g'], ['d/f']),
  row('fdatasync may leave out a rename', `${rename}; mark(f, 'a'); fs.fdatasyncSync(f)`, ['d/f:a', 'd/g:a']),
  row(
    'fdatasync of an append persists a rename, even after a synchronous write elsewhere in the file',
    `mark(f, 'end'); mark(open('d/f', O_DSYNC), 'a'); ${rename}; fs.fdatasyncSync(f)`,
    ['d/g:a:end'],
    ['d/f:a:end'],
  ),
  row(
    'the next commit persists a rename that fdatasync left out',
    `${rename}; mark(f, 'a'); fs.fdatasyncSync(f); fs.fsyncSync(open('e/h'))`,
    ['d/g:a,e/h'],
    ['d/f:a,e/h', 'd/f:a', 'd/g:a'],
  ),
  row(
    'an overwrite of another file does not persist a rename that fdatasync left out',
    `const h = open('e/h'); mark(h, 'a'); fs.fsyncSync(h);
     ${rename}; mark(f, 'a'); fs.fdatasyncSync(f); mark(h, 'a'); fs.fdatasyncSync(h)`,
    ['d/f:a,e/h:a', 'd/g:a,e/h:a'],
  ),
  row(
    'fdatasync of an append persists a rename of another file in its directory',
    `fs.fsyncSync(open('d/h')); fs.renameSync('d/h', 'd/i'); mark(f, 'end'); fs.fdatasyncSync(f)`,
    ['d/f:end,d/i'],
    ['d/f:end,d/h'],
  ),
  row(
    'fdatasync of an overwrite leaves out a rename of another file in its directory',
    `fs.fsyncSync(open('d/h')); fs.renameSync('d/h', 'd/i'); mark(f, 'a'); fs.fdatasyncSync(f)`,
    ['d/f:a,d/h'],
    ['d/f:a,d/i'],
  ),
  row('O_DSYNC may leave out a rename', `${rename}; mark(open('d/g', O_DSYNC), 'a')`, ['d/f:a', 'd/g:a']),
  row('O_SYNC persists a rename', `${rename}; mark(open('d/g', O_SYNC), 'a')`, ['d/g:a'], ['d/f:a']),
  row(
    'fdatasync of an append persists a rename',
    `${rename}; mark(f, 'end'); fs.fdatasyncSync(f)`,
    ['d/g:end'],
    ['d/f:end'],
  ),
  row(
    'fdatasync of a write to a hole persists a rename',
    `const h = open('e/h'); fs.ftruncateSync(h, offsets.end); fs.fsyncSync(h);
     fs.renameSync('e/h', 'e/i'); mark(h, 'a'); fs.fdatasyncSync(h)`,
    ['d/f,e/i:a'],
    ['d/f,e/h:a', 'd/f'],
  ),
  row('fdatasync of a directory persists a rename', `${rename}; fs.fdatasyncSync(fs.openSync('d'))`, ['d/g']),
  row(
    'fsync of the source directory persists a move',
    `fs.renameSync('d/f', 'e/f'); syncPath('d')`,
    ['e/f'],
    [''],
  ),
  row(
    'fsync of an unchanged file leaves out the rename of a parent',
    `${renameParent}; fs.fsyncSync(f)`,
    ['d/f'],
    ['p/f'],
  ),
  row(
    'fdatasync of an overwrite leaves out the rename of a parent',
    `${renameParent}; mark(f, 'a'); fs.fdatasyncSync(f)`,
    ['d/f:a'],
    ['p/f:a'],
  ),
  row(
    'fsync of an append persists the rename of a parent',
    `${renameParent}; mark(f, 'end'); fs.fsyncSync(f)`,
    ['p/f:end'],
    ['d/f:end'],
  ),
  row(
    'fsync of an unchanged directory may leave out the rename of a parent',
    `fs.mkdirSync('d/s'); syncPath('d'); ${renameParent}; syncPath('p/s')`,
    ['d/f', 'p/f'],
  ),
  row(
    'fdatasync of a new file persists the new directories above it',
    `fs.mkdirSync('e/x/y', { recursive: true }); fs.fdatasyncSync(open('e/x/y/h'))`,
    ['d/f,e/x/y/h'],
    ['d/f'],
  ),
  row(
    'O_DSYNC leaves out other writes',
    `mark(f, 'a'); mark(open('d/f', O_DSYNC), 'b')`,
    ['d/f:b'],
    ['d/f:a:b'],
  ),
  row(
    'O_SYNC leaves out other writes',
    `mark(f, 'end'); mark(open('d/f', O_SYNC), 'a')`,
    ['d/f:a'],
    ['d/f:a:end'],
  ),
  row(
    'a removed file comes back',
    `fs.ftruncateSync(f, 0); fs.fsyncSync(f); fs.unlinkSync('d/f')`,
    ['d/f'],
    [''],
  ),
];

/** Drops everything that was not synced, so that the outcomes show exactly what the syncs persist. */
const nemesis: Scenario['nemesis'] = function* (faults) {
  yield* faults.sleep(100);
  yield* faults.bounce('app', 50, 'drop');
};

export const outcomesAfterPowerLoss = (each: PowerLossRow): string[] => simulatedOutcomes(each, { nemesis });
