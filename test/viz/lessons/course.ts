// Re-exports the lessons for the browser tests, which cannot import the viewer's sources.
export { lessons } from '../../../viz/lessons/all_lessons.ts';
