/**
 * Checks the runtime's contract with the running version of Node. testdata/contract.yaml classes each name,
 * and says what to do about a new one.
 */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { expect, it, onTestFinished, vi } from 'vitest';
import { parse } from 'yaml';
import { retireWorker } from '../../../../sim/runtimes/node/session.ts';
import { simulated } from './project.ts';

const testdata = (name: string): string => fileURLToPath(new URL(`testdata/${name}`, import.meta.url));
const contract = parse(readFileSync(testdata('contract.yaml'), 'utf8')) as Record<
  string,
  Record<string, string>
>;

/**
 * Node's modules that load before the timers are replaced. Programs get other instances of them, or a
 * replacement for the function that sets a timer. `blob` sets only immediates, which a turn waits for.
 */
const mayHoldRealTimers = [
  'timers',
  'timers/promises',
  'internal/abort_controller',
  'internal/blob',
  'internal/repl/history',
  'internal/streams/fast-utf8-stream',
  'internal/util/debounce',
  'internal/util/throttle',
];

function declaredClassOf(heading: string, name: string): string | undefined {
  const declared = Object.entries(contract[heading] ?? {}).find(([, names]) =>
    names.split(/\s+/).includes(name),
  )?.[0];
  // The survey sees only that the code is unchanged.
  return declared === 'simulated elsewhere' ? 'harmless' : declared;
}

/** The names that the contract refuses, as `heading: name`. */
const refused = Object.entries(contract).flatMap(([heading, classes]) =>
  (classes['refused']?.split(/\s+/) ?? []).map((name) => `${heading}: ${name}`),
);

/** Runs contract_survey.cjs in the real Node, and passes its list to one of its exports in a program. */
function survey(args: readonly string[], call: string): { listed: unknown; found: unknown } {
  vi.stubEnv('NODE_OPTIONS', `--no-warnings --require "${testdata('contract_spy.cjs')}"`);
  retireWorker();
  onTestFinished(() => (vi.unstubAllEnvs(), retireWorker()));
  const script = testdata('contract_survey.cjs');
  const listed = execFileSync(process.execPath, ['--expose-internals', script, ...args], {
    encoding: 'utf8',
    maxBuffer: Infinity,
  });
  const files = {
    'survey.cjs': readFileSync(script, 'utf8'),
    'listed.json': listed,
    'a.cjs': `Promise.resolve(require('./survey.cjs').${call}(require('./listed.json'), ${JSON.stringify(refused)}))
      .then((found) => require('fs').writeFileSync('/data/found', JSON.stringify(found)));`,
  };
  let found: string | undefined;
  const { violations } = simulated(files, (node) => ({
    machines: { a: node('a.cjs') },
    check: ({ file }) => void (found = file('a', '/data/found') ?? undefined),
  }));
  if (found === undefined) expect.fail(JSON.stringify(violations));
  return { listed: JSON.parse(listed), found: JSON.parse(found) };
}

// Other platforms have other members, and linux.ts replaces more modules there.
const onLinux = it.runIf(process.platform === 'linux' && process.arch === 'x64');

onLinux(
  'every global, built-in module and member of a replaced binding has its declared class',
  { tags: 'slow' },
  () => {
    const headings = Object.keys(contract);
    const { listed, found } = survey(headings, 'classify') as {
      listed: { heading: string; name: string }[];
      found: Record<'classes' | 'privateBindings' | 'withRealTimers', string[]>;
    };
    const members = listed.map(({ heading, name }, i) => ({
      name: `${heading}: ${name}`,
      declared: declaredClassOf(heading, name) ?? 'not in contract.yaml',
      observed: found.classes[i],
    }));
    expect(members.filter(({ declared, observed }) => declared !== observed)).toEqual([]);
    expect(found.withRealTimers.filter((id) => !mayHoldRealTimers.includes(id))).toEqual([]);
    expect(found.privateBindings).toContain('fs');
    expect(found.privateBindings.filter((name) => !headings.includes(`binding ${name}`))).toEqual([]);
  },
);

type Shape = Readonly<Record<string, string | number | boolean>>;

/** The accepted differences in shape, by reason. A pattern matches the start of `path: aspect`. */
const shapeExceptions: Readonly<Record<string, RegExp>> = {
  'These modules consist of stubs.': /^(?:repl|wasi|trace_events)\./,
  'It is written from scratch, and does not take the shapes of the original.': /^sqlite\./,
  'Each process has its own class, which a getter creates on first use.':
    /^globalThis\.(?:Performance\w*|Headers|Request|Response|FormData|WebSocket|EventSource|(?:Close|Error|Message)Event): property/,
  'These are proxies, which load undici on first use.': /^http\.(?:WebSocket|CloseEvent|MessageEvent)/,
  "Node's are native classes, which also need `new`.": /^\w+\.Message(?:Port|Channel): isClass/,
  'Instances have these as fields, or inherit them.':
    /^worker_threads\.\w+\.prototype\.(?:threadId|threadName|resourceLimits|name|\[nodejs util inspect custom\]):/,
  'Libraries probe for these features of the inspector.': /^console\.(?:context|createTask): missing/,
  'It lacks the members that the contract refuses.': /^module\.Module: keys/,
  "Node wraps these for a deprecation warning, for its threads or for the inspector, and detcd doesn't.":
    /^(?:fs\.(?:Stats|\w+Stream\.prototype\.open): name|process\.chdir: name|console\.trace: isConstructor)/,
};

const isRefused = ([module, name]: readonly string[]): boolean =>
  refused.includes(`modules: ${module}`) || refused.includes(`module ${module}: ${name}`);

onLinux("every function that a program can reach has the shape of Node's own", { tags: 'slow' }, () => {
  const { listed, found } = survey(['shapes'], 'shapesAt') as {
    listed: { path: string[]; shape: Shape }[];
    found: (Shape | null)[];
  };
  const differences = listed.flatMap(({ path, shape }, i) => {
    const [name, actual] = [path.join('.'), found[i]];
    if (isRefused(path)) return [];
    if (!actual) return [`${name}: missing`];
    return Object.keys(shape)
      .filter((aspect) => actual[aspect] !== shape[aspect])
      .map((aspect) => `${name}: ${aspect} is "${actual[aspect]}" instead of "${shape[aspect]}"`);
  });
  const exceptions = Object.values(shapeExceptions);
  expect(differences.filter((line) => !exceptions.some((pattern) => pattern.test(line)))).toEqual([]);
  expect(listed.map(({ path }) => path.join('.'))).toEqual(
    expect.arrayContaining(['buffer.Buffer.allocUnsafeSlow', 'fs.realpath.native', 'crypto.subtle.digest']),
  );
});

onLinux(
  'replaced functions work with `new`, detached and through their own properties, as in Node',
  { tags: 'slow' },
  () => {
    const file = testdata('calling_styles.cjs');
    const { lines, violations } = simulated({ 'a.cjs': readFileSync(file, 'utf8') });
    const real = execFileSync(process.execPath, ['--no-warnings', file], { encoding: 'utf8' });
    expect(violations).toEqual([]);
    expect(lines).toEqual(real.trimEnd().split('\n'));
  },
);

it('the properties of a replaced function do not lead to the original', () => {
  const { lines } = simulated({
    'a.cjs': `const { hostname } = require('os');
      console.log(String(hostname), hostname.withoutStackTrace?.() ?? 'a');
      console.log(new File.prototype.constructor([], '').lastModified === Date.now());
      SubtleCrypto.prototype.digest.call(crypto.subtle, 'SHA-1', Buffer.of()).then(() => console.log(performance.now() > 0));`,
  });
  expect(lines).toEqual(['a a', 'true', 'true']);
});
