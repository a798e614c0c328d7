import { expect, it } from 'vitest';
import { othersInStep } from '../../../viz/panels/event_panel.ts';
import { modelOf } from '../page_model.ts';
import { headOf, TraceBuilder } from '../trace_builder.ts';

it('lists in the same step only what the process did at that instant', () => {
  const builder = new TraceBuilder();
  const boot = builder.at(1, 1, 'boot');
  const [early, one, other] = [1, 401, 401].map((ms) => builder.at(ms, 1, 'send', { to: 2 }, boot));
  builder.at(401, 2, 'send', { to: 1 }, boot);
  const model = modelOf({ info: headOf(), trace: builder.trace });
  expect([early, one].map((event = -1) => othersInStep(model, event))).toEqual([[], [other]]);
});
