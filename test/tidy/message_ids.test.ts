/** A message's id is only a translation key. Logic reads a violation's `subject`, `kind` or `scope`. */
import { expect, it } from 'vitest';
import { sources } from './sources.ts';

/** The files that create, validate, preserve and translate the ids. */
const owners = [
  'sim/base/message.ts',
  'sim/trace/run_info_schema.ts',
  'sim/trace/redaction/redact.ts',
  'viz/model/text.ts',
];
/** MQTT's packets have a field of the same name. */
const mqttProgram = 'bench/bugs/programs/libraries/qos2/';

const opaqueKey = String.raw`templateKey\((?:[^()]|\([^()]*\))*\)`;
const quote = '[\'"`]';
const forbidden = new RegExp(
  [
    String.raw`\bmessageId\b`,
    String.raw`${opaqueKey}\s*(?:\??\.|[!=]==?\s*${quote})`,
    String.raw`(?:${quote}\s*[!=]==?|switch \(|\.(?:test|exec)\(|\]\.includes\()\s*${opaqueKey}`,
  ].join('|'),
  'g',
);

/** Returns the numbers of the lines that name the id, or that inspect the result of `templateKey`. */
function linesThatReadIds(text: string): number[] {
  return [...text.matchAll(forbidden)].map(({ index }) => text.slice(0, index).split('\n').length);
}

it('no logic reads the id of a message', () => {
  const found = sources(/^(?!test\/|bench\/).*\.[cm]?[jt]s$/)
    .filter(({ path }) => !owners.includes(path) && !path.startsWith(mqttProgram))
    .flatMap(({ path, text }) => linesThatReadIds(text).map((line) => `${path}:${line}`));
  expect(found, 'state the fact as a typed field: see sim/trace/subject.ts').toEqual([]);
});

it.each([
  "violation.messageId === 'raft/two-leaders'",
  'ids.has(note?.messageId)',
  'const { messageId: key } = label;',
  "label['messageId']",
  'Reflect.get(label, `messageId`)',
  "'messageId' in value",
  "templateKey(labelOf(step)) !== 'a/b'",
  "'a/b' === templateKey(label)",
  "templateKey(label).startsWith('a/')",
  '/vote/.test(templateKey(label))',
  "['a/b'].includes(templateKey(label))",
  'switch (templateKey(label)) {}',
])('rejects %s', (code) => {
  expect(linesThatReadIds(`\n${code}`)).toEqual([2]);
});

it.each([
  'templateKey(a) === templateKey(b)',
  'Map.groupBy(notes, templateKey)',
  "subject?.kind === 'duplicate'",
])('accepts %s', (code) => {
  expect(linesThatReadIds(code)).toEqual([]);
});
