/**
 * A link that holds all that a run is a function of, so that whoever opens it gets the same run: scenario, seed, sizes, and the list of what was
 * done, packed.
 */
import * as z from 'zod';
import { arrayOf } from '../../sim/base/input.ts';
import type { ScheduledFault } from '../../sim/faults/schedule.ts';
import { parsedJson } from '../../sim/trace/outside.ts';
import type { ClientLoad, RunInfo } from '../../sim/trace/run_info.ts';
import { loadSchema } from '../../sim/trace/run_info_schema.ts';
import { inflated } from '../model/load_protocol.ts';
import { knobWords, linkWords, liveOptions } from '../model/run_source.ts';
import { t } from '../model/text.ts';
import type { RunSpec } from '../model/worker_protocol.ts';

/** Of the form of links. */
const linkVersion = '1';
/** So many hex digits of a run's digest tell it from every other that a person will ever see. */
const digestDigits = 8;

/** What a run is a function of, as its file says. With its list: a link to it does not ask the scenario again. */
export function specOf({ scenario, seed, options, faultSchedule }: RunInfo): Required<RunSpec> {
  const { members, clients, durationMs, bugs, load, knobs = {} } = options;
  return {
    scenario,
    seed,
    options: {
      members,
      clients,
      durationMs,
      knobs,
      ...(bugs.length === 0 ? {} : { bugs }),
      ...(load === undefined ? {} : { load }),
    },
    faultSchedule,
  };
}

/** Why the page can't run it again, in a sentence; null if it can. */
export function whyNotRunnable({ scenario, options }: RunInfo, known: readonly string[]): string | null {
  if (known.length === 0)
    return t`This page can only show recorded runs: the simulator is not part of it. \`detcd view\` opens one that has it.`;
  if (options.source !== undefined)
    return t`This run is of a scenario of its own (${options.source.file}), which the page does not have. \`detcd fork\` can change it.`;
  if (options.imported !== undefined)
    return t`This run started on imported directories, which the page does not have. \`detcd fork\` can change it.`;
  if (!known.includes(scenario)) return t`This page's build has no scenario "${scenario}".`;
  return null;
}

/** The words of a link to a run, without the view. */
export async function runWords(
  { scenario, seed, options, faultSchedule }: RunSpec,
  info: Pick<RunInfo, 'build' | 'digest'>,
): Promise<URLSearchParams> {
  const { members, clients, durationMs, bugs, load, knobs } = options;
  const words = new URLSearchParams({ v: linkVersion, build: info.build, scenario, seed });
  const sizes = { members, clients, durationMs };
  for (const [name, value] of Object.entries(sizes)) if (value !== undefined) words.set(name, String(value));
  if (bugs !== undefined && bugs.length > 0) words.set('bugs', bugs.join(','));
  if (knobs !== undefined) words.set('knobs', knobWords(knobs));
  if (faultSchedule !== undefined || load !== undefined) {
    const list: PackedList = { faultSchedule: faultSchedule ?? [], ...(load === undefined ? {} : { load }) };
    words.set('iv', await pack(list));
  }
  words.set('digest', info.digest.slice(0, digestDigits));
  return words;
}

/** What a link asks to be run; null if it names no scenario. Throws PackedListError. */
export async function specOfLink(address: URL): Promise<RunSpec | null> {
  const words = linkWords(address);
  const scenario = words.get('scenario');
  if (scenario === null) return null;
  const spec = { scenario, seed: words.get('seed') ?? '1', options: liveOptions(words) };
  const packed = words.get('iv');
  if (packed === null) return spec;
  const { faultSchedule, load } = await unpack(packed);
  return { ...spec, options: { ...spec.options, ...(load === undefined ? {} : { load }) }, faultSchedule };
}

/** What to say when a link was made of a run that is not the one that came out; null when all is well. */
export function linkMismatch(address: URL, found: Pick<RunInfo, 'build' | 'digest'>): string | null {
  const words = linkWords(address);
  const expected = words.get('digest') ?? '';
  if (expected === '' || found.digest.startsWith(expected)) return null;
  const build = words.get('build') ?? t`unknown`;
  const builds =
    build === found.build
      ? t`Both say that they are build ${build}, so one of them is not what was published.`
      : t`It was made with build ${build}; this page is build ${found.build}.`;
  return t`This is not the run that the link was made from: its digest begins with ${expected}, this one's is ${found.digest}. ${builds}`;
}

/**
 * A list of interventions as text that fits into a link: what entries have in common is said once, times are distances, the whole
 * is deflated and written in base64url.
 *
 *     [[kind, name, name, ...], ...], [form, ns since the one before, value, value, ...], ...
 */

/** A link that was cut short, or written by hand. */
class PackedListError extends Error {
  override readonly name = 'PackedListError';
}

/** What a link adds to a scenario and a seed. */
interface PackedList {
  readonly faultSchedule: readonly ScheduledFault[];
  readonly load?: readonly ClientLoad[];
}

export async function pack({ faultSchedule, load }: PackedList): Promise<string> {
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
  const text = JSON.stringify(load === undefined ? [forms, rows] : [forms, rows, load]);
  const stream = new Blob([text]).stream().pipeThrough(new CompressionStream('deflate'));
  return base64url(new Uint8Array(await new Response(stream).arrayBuffer()));
}

/** Throws PackedListError. Whether the list can be applied to a run is the simulator's to say. */
export async function unpack(packed: string): Promise<PackedList> {
  let value: unknown;
  try {
    value = parsedJson(new TextDecoder().decode(await inflated(bytesOf(packed), 'deflate')));
  } catch {
    throw new PackedListError(
      t`iv: expected a list of interventions, found text that is cut short or damaged`,
    );
  }
  if (!packedSchema.safeParse(value).success)
    throw new PackedListError(t`iv: expected a list of interventions, found something else`);
  const [forms, rows, load] = value as Packed;
  let atNs = 0;
  const faultSchedule = rows.map(([place, sinceNs, ...values]) => {
    const [kind, ...names] = forms[place] ?? [];
    if (kind === undefined || names.length !== values.length)
      throw new PackedListError(t`iv: expected every intervention to have a form of the list`);
    atNs += sinceNs;
    return { atNs, kind, ...Object.fromEntries(names.map((name, at) => [name, values[at]])) };
  }) as unknown as readonly ScheduledFault[];
  return { faultSchedule, ...(load === undefined ? {} : { load }) };
}

type Packed = readonly [
  forms: readonly (readonly string[])[],
  rows: readonly (readonly [number, number, ...unknown[]])[],
  load?: readonly ClientLoad[],
];

const packedSchema = z.tuple([
  arrayOf(arrayOf(z.string())),
  arrayOf(z.tuple([z.int(), z.int()], z.unknown())),
  loadSchema.optional(),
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
