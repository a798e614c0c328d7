/** The form that starts a live run. */
import { h } from '../drawing/dom.ts';
import { busyCluster } from '../live/live_start.ts';
import { t } from '../model/text.ts';
import type { CatalogueEntry } from '../model/worker_protocol.ts';
import '../style/live.css';

/**
 * Builds the URL that starts a live run. `scenario` is '' for an empty cluster. With `traffic`, its clients
 * write continuously.
 */
export function liveAddress(choice: {
  readonly scenario: string;
  readonly traffic: boolean;
  readonly seed: string;
  readonly members: string;
  readonly clients: string;
}): string {
  const params = new URLSearchParams({ live: 'on' });
  const { traffic, ...rest } = choice;
  if (traffic) params.set('traffic', 'on');
  for (const [name, value] of Object.entries(rest)) if (value !== '') params.set(name, value);
  return `#${params.toString()}`;
}

/**
 * The value of the form's option for a fault-free cluster with client traffic. The `+` keeps it from
 * colliding with a scenario name.
 */
const traffic = '+traffic';

/**
 * Renders the form that starts a live run, from an empty cluster or from a scenario with its nemesis running.
 */
export function liveForm(scenarios: readonly CatalogueEntry[]): HTMLElement {
  const scenario = h(
    'select',
    { id: 'live-scenario' },
    h('option', { value: '' }, t`nothing but what I do`),
    h('option', { value: traffic }, t`only my own faults, with client traffic`),
    ...scenarios.map(({ name }) => h('option', { value: name }, name)),
  );
  const number = (id: string, low: number, high: number): HTMLInputElement =>
    h('input', { id, type: 'number', min: low, max: high, step: 1, inputmode: 'numeric' });
  const members = number('live-members', 1, 9);
  const clients = number('live-clients', 1, 20);
  const seed = number('live-seed', 0, Number.MAX_SAFE_INTEGER);
  seed.value = '1';
  const suit = (): void => {
    const named = scenario.value === traffic ? busyCluster : scenario.value;
    const entry = scenarios.find(({ name }) => name === named);
    members.value = String(entry?.members ?? 3);
    clients.value = String(entry?.clients ?? 2);
  };
  scenario.addEventListener('change', suit);
  suit();
  const field = (label: string, input: HTMLElement): HTMLElement =>
    h('label', { for: input.id }, h('span', {}, label), input);
  const form = h(
    'form',
    { class: 'live-form', 'aria-labelledby': 'live-title' },
    h('h2', { id: 'live-title' }, t`Start a cluster and inject your own faults`),
    h(
      'div',
      { class: 'live-fields' },
      field(t`What happens to it`, scenario),
      field(t`Members`, members),
      field(t`Clients`, clients),
      field(t`Seed`, seed),
      h('button', { type: 'submit', class: 'main' }, t`Start it`),
    ),
  );
  form.addEventListener('submit', (event) => {
    event.preventDefault();
    location.hash = liveAddress({
      scenario: scenario.value === traffic ? '' : scenario.value,
      traffic: scenario.value === traffic,
      seed: seed.value,
      members: members.value,
      clients: clients.value,
    });
  });
  return form;
}
