/** The run's seed in the header. For a scenario that the viewer simulates, it is a field. */
import { h } from '../drawing/dom.ts';
import { pageAddress } from '../model/address.ts';
import { linkParams } from '../model/run_source.ts';
import { t } from '../model/text.ts';

/** The parameters that still apply with another seed. Recorded faults, a digest or a selection do not. */
const keptNames: ReadonlySet<string> = new Set(
  'scenario live traffic at members clients durationMs knobs bugs bug stage lanes theme lang'.split(' '),
);

/** Returns the fragment that runs the scenario of `params` with another seed. */
function withSeed(params: URLSearchParams, seed: string): string {
  const kept = [...params].filter(([name]) => keptNames.has(name));
  return `#${new URLSearchParams([...kept, ['seed', seed]]).toString()}`;
}

/** `isSimulated` tells whether the viewer has simulated the run from its address, rather than read a file. */
export function seedControl(seed: string, isSimulated: boolean): HTMLElement {
  const params = linkParams(new URL(location.href));
  if (!isSimulated || params.has('lesson') || params.has('challenge'))
    return h('span', { class: 'run-seed' }, t`seed ${seed}`);
  const field = h('input', {
    type: 'number',
    min: 0,
    max: Number.MAX_SAFE_INTEGER,
    step: 1,
    required: true,
    value: seed,
  });
  field.addEventListener('change', () => {
    if (!field.reportValidity()) return;
    pageAddress.flush();
    location.assign(
      location.pathname +
        location.search +
        withSeed(linkParams(new URL(location.href)), String(field.valueAsNumber)),
    );
  });
  return h(
    'label',
    { class: 'run-seed seed-control', title: t`Run it again with another seed` },
    t`Seed`,
    field,
  );
}
