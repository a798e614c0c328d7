/** Loads the elements' traces. It uses no worker, which a content security policy might forbid. */
import { fetchTrace } from '../model/fetch_trace.ts';
import { readOnPage } from '../model/read_on_page.ts';
import { modelOfColumns, type RunModel } from '../model/run_model.ts';
import { reasonOf, t } from '../model/text.ts';

/** The loads by URL, so that elements share a run. A load stays only while an element holds its promise. */
const loads = new Map<string, WeakRef<Promise<RunModel>>>();

/** Returns the run at `src`. It rejects with an Error whose user-facing message names `src`. */
export function loadRun(src: string): Promise<RunModel> {
  if (src === '') return Promise.reject(new Error(t`Set ${'src'} to the address of a trace.`));
  const url = URL.parse(src, document.baseURI)?.href ?? src;
  const load =
    loads.get(url)?.deref() ??
    fetchTrace(url)
      .then(async (bytes) => modelOfColumns(await readOnPage(bytes, () => undefined)))
      .catch((error: unknown) => {
        loads.delete(url);
        throw new Error(`${src.startsWith('data:') ? 'src' : src}: ${reasonOf(error)}`, { cause: error });
      });
  loads.set(url, new WeakRef(load));
  return load;
}
