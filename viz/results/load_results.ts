/** Loads the data of the results page. A web worker adds up a swarm's files, as `detcd view` does. */
import type { FleetResults, Results } from '../../sim/trace/summary/results.ts';
import { fetchTrace } from '../model/fetch_trace.ts';
import { callWorker } from '../model/run_source.ts';

/** The page's data, with the URL to which its paths are relative. That is null for a local file. */
export interface LoadedResults {
  readonly data: Results | FleetResults;
  readonly address: string | null;
}

/** Reads local files. Throws an Error with a user-facing message. */
export async function resultsOfFiles(files: readonly File[]): Promise<LoadedResults> {
  const texts = files.map(async (file) => ({ name: file.name, text: await file.text() }));
  return { data: await parse(await Promise.all(texts)), address: null };
}

/** Fetches one or more comma-separated URLs. */
export async function resultsAt(address: string): Promise<LoadedResults> {
  const texts = address
    .split(',')
    .map(async (name) => ({ name, text: new TextDecoder().decode(await fetchTrace(name)) }));
  return { data: await parse(await Promise.all(texts)), address };
}

async function parse(files: readonly { name: string; text: string }[]): Promise<LoadedResults['data']> {
  const text = files[0]?.text ?? '';
  if (/^\{\s*"kind": ?"detcd (?:results|fleet)"/.test(text)) return JSON.parse(text) as LoadedResults['data'];
  return (await callWorker({ type: 'swarm', files })).results;
}
