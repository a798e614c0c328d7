/** A stored format's schema changes only with its version, and each version has a fixture. */
import { readFileSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { messageTypeNames } from '../../../core/raft/message_names.ts';
import { Buckets } from '../../../core/storage/backend/bucket_names.ts';
import { RecordType } from '../../../core/storage/wal/record.ts';
import { releaseOf } from '../../../core/version.ts';
import { tables } from '../../../fleet/database.ts';
import { storedFormats } from '../../../sim/base/stored_formats.ts';
import { Fields } from '../../../sim/checkers/history/file_reading.ts';
import { checkedKinds } from '../../../sim/services/etcd/checkers/history/etcd_history.ts';
import { parseJsonLines, writeJsonLines } from '../../../sim/services/etcd/checkers/history/json_lines.ts';
import { argumentNames, kindSchemas, processChangeNames, textArguments } from '../../../sim/trace/kinds.ts';
import {
  fixtureBytes,
  fixtureNames,
  fixturePath,
  fixturesNamed,
  fixtureText,
} from '../../support/formats/fixtures.ts';
import { compareWithRecord, formatRecord } from '../../support/formats/schema_record.ts';
import { ProductTypes } from '../../support/formats/type_schema.ts';
import { sources } from '../../tidy/sources.ts';

type FormatName = keyof typeof storedFormats;

const sharedTypes = {
  message: 'message.ts#StructuredMessage',
  violation: 'violation.ts#Violation',
  fault: '.ts#ScheduledFault',
};

/** Numbers are stored, so the position of each kind, argument and name is part of the schema. */
function eventSchema(): string[] {
  const enums = { ...argumentNames, type: messageTypeNames, change: processChangeNames };
  const typed = (name: string): string => (textArguments.has(name) ? `${name} (string)` : name);
  return [
    ...kindSchemas.map(({ name, args }, at) => `event ${at}: ${name}(${args.map(typed).join(', ')})`),
    ...Object.entries(enums).map(([name, values]) => `argument ${name}: ${values.join(', ')}`),
  ];
}

/** A history's JSON has no type. Its schema is the fields and values that the reader allows. */
function historySchema(): string[] {
  const histories = ['api', 'leases'].map((name) =>
    parseJsonLines(fixtureText(`ab28c6a9/${name}.history.jsonl.gz`)),
  );
  const persisted = histories.flatMap((history) => [
    ...(history.persisted ?? []),
    ...history.operations.map(({ input }) => ({ request: input })),
  ]);
  expect(new Set(persisted.map(({ request }) => request.kind))).toEqual(new Set(checkedKinds));
  const texts = histories.map((history) => writeJsonLines({ ...history, persisted }));
  const [objects, choices] = [
    vi.spyOn(Fields.prototype, 'refuseOthers'),
    vi.spyOn(Fields.prototype, 'oneOf'),
  ];
  try {
    for (const text of texts) parseJsonLines(text);
    const lines = [
      ...objects.mock.calls.map(([names]) => `object: ${names.toSorted().join(', ')}`),
      ...choices.mock.calls.map(([name, values]) => `value of ${name}: ${values.toSorted().join(' | ')}`),
    ];
    return [...new Set(lines)];
  } finally {
    for (const spy of [objects, choices]) spy.mockRestore();
  }
}

describe('the schema', { tags: 'slow' }, () => {
  let types: ProductTypes;
  beforeAll(() => void (types = new ProductTypes()));
  afterAll(() => types.close());
  const of = (roots: Record<string, string>): string[] => types.describe(roots, sharedTypes);
  const watched = 'kinds.ts#WatchedChange';

  /** The schema of an exported test is the public API, whose names have their own test. */
  const schemas: Record<Exclude<FormatName, 'exportedTest'>, () => string[]> = {
    failures: () => of({ entry: 'failures_file.ts#FailureEntry', fault: sharedTypes.fault }),
    trace: () => [...eventSchema(), ...of({ info: 'run_info.ts#RunInfo', watched })],
    traceLines: () => [...eventSchema(), ...of({ header: 'json_lines.ts#LinesHeader', watched })],
    history: historySchema,
    results: () => of({ line: 'swarm_results.ts#ResultsLine' }),
    link: () => of({ run: 'worker_protocol.ts#RunSpec', packed: 'run_link.ts#Packed' }),
    dataDirectory: () => [
      ...Object.values(Buckets).map((name) => `bucket: ${name}`),
      ...Object.entries(RecordType).map(([name, number]) => `WAL record ${number}: ${name}`),
    ],
    fleet: () => [
      ...tables.split(';').flatMap((statement) => statement.replaceAll(/\s+/g, ' ').trim() || []),
      ...of({
        job: 'fleet/queue.ts#Job',
        latest: 'fleet/report.ts#LatestResult',
        verdict: '.ts#TestVerdict',
      }),
    ],
  };

  it.each(Object.entries(schemas))('of the format %s is that of its version', (name, describeSchema) => {
    const { version } = storedFormats[name as FormatName];
    const path = fixturePath(`schemas/${name}.txt`);
    const schema = describeSchema();
    const { kind, lines } = compareWithRecord(readFileSync(path, 'utf8'), version, schema);
    if (kind === 'renewable' && process.env['DETCD_UPDATE'] === '1')
      return writeFileSync(path, formatRecord(version, schema));
    const fix =
      kind === 'renewable'
        ? 'Run `npm run renew` to record it.'
        : `It needs a new version, a migration and a fixture: see docs/contributing/stored-formats.md.`;
    expect(kind, `The schema has changed. ${fix}\n${lines.join('\n')}\n`).toBe('none');
  });
});

describe('a record', () => {
  const recorded = ['fault(kill).member: number', 'info.seed: string'];
  it.each([
    ['none', 'the same schema', 1, recorded],
    ['needsVersion', 'a new field', 1, [...recorded, 'info.extra?: number']],
    ['needsVersion', 'a lost field', 1, recorded.slice(0, 1)],
    ['needsVersion', "a fault's new field", 1, [...recorded, 'fault(kill).signal: string']],
    ['needsVersion', 'a renamed fault', 1, ['fault(slay).member: number', 'info.seed: string']],
    ['needsVersion', 'a lower version', 0, recorded],
    ['renewable', 'a new kind of fault', 1, [...recorded, 'fault(flap).member: number']],
    ['renewable', 'a new version', 2, []],
  ])('says %s for %s', (kind, _, version, schema) => {
    expect(compareWithRecord(formatRecord(1, recorded), version, schema).kind).toBe(kind);
  });
});

const stated =
  (pattern: RegExp, otherwise = Number.NaN) =>
  (fixture: string): number =>
    Number(pattern.exec(fixtureText(fixture))?.[1] ?? otherwise);

const versionOf: Record<FormatName, (fixture: string) => number> = {
  failures: stated(/"\$version": (\d+)/, 1),
  exportedTest: () => 1,
  trace: (fixture) => fixtureBytes(fixture).readUInt32LE('detcdtrc'.length),
  traceLines: stated(/"version":(\d+)/),
  history: stated(/"version":(\d+)/),
  results: stated(/"version":(\d+)/),
  link: stated(/#v=(\d+)/),
  dataDirectory: (fixture) => releaseOf(/clusterVersion([\d.]+)/.exec(fixtureText(fixture))?.[1] ?? ''),
  fleet: stated(/\.format \(format\) VALUES \((\d+)\)/),
};

describe.each(Object.keys(storedFormats) as FormatName[])('the format %s', (name) => {
  const { oldest, version, reader } = storedFormats[name];

  it('has a fixture of each version, and of no other', () => {
    const versions = Array.from({ length: version - oldest + 1 }, (_, at) => oldest + at);
    const found = fixturesNamed(fixtureNames[name]).map(versionOf[name]);
    expect(new Set(found), 'test/support/formats/write.sh writes fixtures').toEqual(new Set(versions));
  });

  it('names a reader that exists', { tags: 'slow' }, () => {
    const declaration = new RegExp(String.raw`^export (?:async )?(?:function|class|const) ${reader}\b`, 'm');
    expect(sources(/^(?!test\/).*\.ts$/).some(({ text }) => declaration.test(text))).toBe(true);
  });
});
