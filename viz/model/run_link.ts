/**
 * Encodes a run's inputs in a URL, so that opening it reproduces the run: the scenario, seed, options and
 * compressed fault schedule.
 */
import * as z from 'zod';
import { arrayOf } from '../../sim/base/input.ts';
import { MessageError } from '../../sim/base/message.ts';
import { findVersionProblem, storedFormats } from '../../sim/base/stored_formats.ts';
import type { ScheduledFault } from '../../sim/faults/schedule.ts';
import { parseUntrustedJson } from '../../sim/trace/untrusted_input.ts';
import type { ClientLoad, RunInfo } from '../../sim/trace/run_info.ts';
import { loadSchema, violationSchema } from '../../sim/trace/run_info_schema.ts';
import { inflated } from './load_protocol.ts';
import { knobsParam, linkParams, liveOptions } from './run_source.ts';
import { t } from './text.ts';
import type { RunSpec } from './worker_protocol.ts';
import type { FailureSelector } from '../../sim/trace/failure.ts';

/** The number of hex digits of the digest to put in a link. That is enough to detect a different run. */
const digestDigits = 8;

/** Whether a run needs files or programs of the user's computer, so that no browser can simulate it. */
export function needsHost({ options }: RunInfo): boolean {
  return (options.source ?? options.imported ?? options.etcd) !== undefined;
}

/** Returns the reason why the viewer cannot replay a run, or null if it can. */
export function whyNotRunnable({ scenario, options }: RunInfo, known: readonly string[]): string | null {
  if (known.length === 0)
    return t`This viewer has no simulator and can only show recorded runs. Use \`detcd view\` to open one that has it.`;
  if (options.source !== undefined)
    return t`This run uses a scenario file (${options.source.file}) that the viewer does not have. Use \`detcd replay --at\` to change it.`;
  if (options.imported !== undefined)
    return t`This run started on imported directories that the viewer does not have. Use \`detcd replay --at\` to change it.`;
  if (options.etcd !== undefined)
    return t`This run is of upstream etcd, which the viewer cannot run. Use \`detcd replay --at\` to change it.`;
  if (!known.includes(scenario)) return t`This build of the viewer has no scenario "${scenario}".`;
  return null;
}

/**
 * Returns the URL parameters that identify a run, without view state. With `info`, they also let the viewer
 * verify the replay.
 */
export async function runParams(
  { scenario, seed, options, faultSchedule }: RunSpec,
  info?: Pick<RunInfo, 'build' | 'digest'>,
): Promise<URLSearchParams> {
  const { members, clients, durationMs, bugs, load, knobs, failure } = options;
  const v = String(storedFormats.link.version);
  const params = new URLSearchParams({ v, ...(info && { build: info.build }), scenario, seed });
  const sizes = { members, clients, durationMs };
  for (const [name, value] of Object.entries(sizes)) if (value !== undefined) params.set(name, String(value));
  if (bugs !== undefined && bugs.length > 0) params.set('bugs', bugs.join(','));
  if (knobs !== undefined) params.set('knobs', knobsParam(knobs));
  if (faultSchedule !== undefined || load !== undefined) {
    const list: PackedList = {
      faultSchedule: faultSchedule ?? [],
      ...(load && { load }),
      ...(failure && { failure }),
    };
    params.set('iv', await pack(list));
  }
  if (info !== undefined) params.set('digest', info.digest.slice(0, digestDigits));
  return params;
}

/**
 * Returns the run that a link specifies, or null if it names no scenario. Throws PackedListError, or
 * MessageError for a version that this release cannot read.
 */
export async function specOfLink(address: URL): Promise<RunSpec | null> {
  const params = linkParams(address);
  const scenario = params.get('scenario');
  if (scenario === null) return null;
  // A link that a person has typed states no version.
  const version = params.get('v') ?? String(storedFormats.link.oldest);
  const problem = findVersionProblem(storedFormats.link, /^\d+$/.test(version) ? Number(version) : version);
  if (problem !== null) throw new MessageError(problem);
  const spec = { scenario, seed: params.get('seed') ?? '1', options: liveOptions(params) };
  const packed = params.get('iv');
  if (packed === null) return spec;
  const { faultSchedule, ...options } = await unpack(packed);
  return { ...spec, options: { ...spec.options, ...options }, faultSchedule };
}

/**
 * Returns a warning if a link did not reproduce the original run, which shows as a different digest. Returns
 * null if the digests match or the link has none.
 */
export function linkMismatch(address: URL, found: Pick<RunInfo, 'build' | 'digest'>): string | null {
  const params = linkParams(address);
  const expected = params.get('digest') ?? '';
  if (expected === '' || found.digest.startsWith(expected)) return null;
  const build = params.get('build') ?? t`unknown`;
  const builds =
    build === found.build
      ? t`It was made by another build of detcd ${build}, unless it has been edited.`
      : t`It was made with build ${build}; this viewer is build ${found.build}.`;
  return t`This is not the run that the link was made from: its digest begins with ${expected}, this one's is ${found.digest}. ${builds}`;
}

/**
 * A fault schedule is encoded as the JSON below, then deflated and written in base64url. The first list holds
 * the forms: each distinct combination of a fault's kind and field names. The second list has one row per
 * fault.
 *
 *     [[kind, name, name, ...], ...], [[form index, ns since the previous fault, value, value, ...], ...]
 */

/** Thrown for a truncated or malformed fault schedule in a link. */
class PackedListError extends Error {
  override readonly name = 'PackedListError';
}

/**
 * The decoded content of a link's `iv` URL parameter: the run's fault schedule, its failure and, for a shrunk
 * run, the workload of each client.
 */
interface PackedList {
  readonly faultSchedule: readonly ScheduledFault[];
  readonly load?: readonly ClientLoad[];
  readonly failure?: FailureSelector;
}

export async function pack({ faultSchedule, load, failure }: PackedList): Promise<string> {
  const forms: string[][] = [];
  const places = new Map<string, number>();
  let beforeNs = 0;
  const rows = faultSchedule.map(({ atNs, kind, ...rest }) => {
    const fields = Object.entries(rest).filter(([, value]) => value !== undefined);
    const form = [kind, ...fields.map(([name]) => name)];
    const key = form.join();
    const place = places.get(key) ?? forms.length;
    if (place === forms.length) {
      places.set(key, place);
      forms.push(form);
    }
    const sinceNs = atNs - beforeNs;
    beforeNs = atNs;
    return [place, sinceNs, ...fields.map(([, value]) => value)];
  });
  const optional = failure ? [load ?? null, failure] : load ? [load] : [];
  const text = JSON.stringify([forms, rows, ...optional]);
  const stream = new Blob([text]).stream().pipeThrough(new CompressionStream('deflate'));
  return base64url(new Uint8Array(await new Response(stream).arrayBuffer()));
}

/** Decodes the parameter `name`. Throws PackedListError. The simulator validates the faults themselves. */
export async function unpack(packed: string, name = 'iv'): Promise<PackedList> {
  let value: unknown;
  try {
    value = parseUntrustedJson(new TextDecoder().decode(await inflated(bytesOf(packed), 'deflate')));
  } catch {
    throw new PackedListError(t`${name}: expected a fault schedule, found truncated or corrupt data`);
  }
  if (!packedSchema.safeParse(value).success)
    throw new PackedListError(t`${name}: expected a fault schedule, found something else`);
  const [forms, rows, load, failure] = value as Packed;
  let atNs = 0;
  const faultSchedule = rows.map(([place, sinceNs, ...values]) => {
    const [kind, ...names] = forms[place] ?? [];
    if (kind === undefined || names.length !== values.length)
      throw new PackedListError(t`${name}: expected every fault to match one of the listed forms`);
    atNs += sinceNs;
    return { atNs, kind, ...Object.fromEntries(names.map((field, at) => [field, values[at]])) };
  }) as unknown as readonly ScheduledFault[];
  return { faultSchedule, ...(load && { load }), ...(failure && { failure }) };
}

type Packed = readonly [
  forms: readonly (readonly string[])[],
  rows: readonly (readonly [number, number, ...unknown[]])[],
  load?: readonly ClientLoad[] | null,
  failure?: FailureSelector,
];

const packedSchema = z.tuple([
  arrayOf(arrayOf(z.string())),
  arrayOf(z.tuple([z.int(), z.int()], z.unknown())),
  loadSchema.nullable().optional(),
  violationSchema.pick({ id: true, cause: true }).extend({ template: z.string().optional() }).optional(),
]);

function base64url(bytes: Uint8Array): string {
  let binary = '';
  for (const byte of bytes) binary += String.fromCharCode(byte);
  return btoa(binary).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '');
}

function bytesOf(text: string): Uint8Array {
  const binary = atob(text.replaceAll('-', '+').replaceAll('_', '/'));
  return Uint8Array.from(binary, (character) => character.charCodeAt(0));
}
