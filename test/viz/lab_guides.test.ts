import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { guideOf, stageNames } from '../../scenarios/lab/stages.ts';
import { findLesson } from '../../viz/lessons/all_lessons.ts';

it.for(stageNames)('the guide of the stage %s links to lessons that exist', (stage) => {
  const guide = readFileSync(
    new URL(`../../scenarios/lab/template/${guideOf(stage)}`, import.meta.url),
    'utf8',
  );
  const ids = guide.match(/(?<=#lesson=)[\w-]+/g) ?? [];
  expect(ids).not.toEqual([]);
  expect(ids.filter((id) => findLesson(id) === undefined)).toEqual([]);
});
