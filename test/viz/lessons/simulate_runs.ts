import { isBugId } from '../../../core/bugs.ts';
import { findScenario } from '../../../scenarios/catalogue.ts';
import type { Lesson } from '../../../viz/lessons/lesson.ts';
import { ViewHistory } from '../../../viz/model/view_history.ts';
import { runWithViews } from '../../../viz/worker/requests.ts';
import { modelOf } from '../page_model.ts';
import type { RunModel } from '../../../viz/model/run_model.ts';

const made = new WeakMap<Lesson['runs'], readonly RunModel[]>();

/** Simulates a lesson's runs as the viewer's worker does, and caches them. */
export function simulateRuns({ runs }: Lesson): readonly RunModel[] {
  const models =
    made.get(runs) ??
    runs.map(({ scenario: name, seed, bugs = [], ...options }) => {
      const scenario = findScenario(name);
      if (scenario === undefined) throw new Error(`there is no scenario ${name}`);
      const { file, views } = runWithViews({ scenario, seed, ...options, bugs: bugs.filter(isBugId) });
      return { ...modelOf(file), views: new ViewHistory(views) };
    });
  made.set(runs, models);
  return models;
}
