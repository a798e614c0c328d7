/** The list of lessons, followed by the features for teachers. */
import { download, h } from '../drawing/dom.ts';
import { course, extraLessons, lessons } from '../lessons/all_lessons.ts';
import { type Lesson, modelNotice } from '../lessons/lesson.ts';
import { clearProgress, hasProgress, lessonToContinue, progressOf } from '../lessons/progress.ts';
import { simulatorId } from '../model/run_source.ts';
import { reasonOf, t, translated } from '../model/text.ts';
import { languageSwitch, logo } from './header.ts';

/** The URL of each thumbnail, by its path. `npm run pictures` takes them from the lessons. */
const thumbnails = import.meta.glob<string>('./thumbnails/*.png', {
  query: '?no-inline',
  import: 'default',
  eager: true,
});

/** Lists all lessons in the recommended order, with the learner's progress. */
export function lessonsPage(): HTMLElement {
  const clear = (): void => {
    if (!confirm(t`Clear your answers to all lessons?`)) return;
    for (const lesson of lessons) clearProgress(lesson);
    page.replaceWith(lessonsPage());
  };
  const page = h(
    'main',
    { class: 'start lessons-page' },
    h(
      'div',
      { class: 'wide-card' },
      h('a', { href: '#', class: 'home', 'aria-label': t`detcd: start page` }, logo()),
      languageSwitch(),
      h('h1', {}, t`Lessons`),
      h(
        'p',
        { class: 'lead' },
        t`Each lesson is a real run of the cluster, simulated in your browser. It pauses before something happens, asks what you expect, and then shows the outcome.`,
      ),
      hasProgress(lessons) ? courseProgress(clear) : null,
      h(
        'ol',
        { class: 'lesson-cards illustrated' },
        ...course.map((lesson, at) => card(lesson, `${at + 1}. `)),
      ),
      h('h2', {}, t`More about etcd`),
      h('ul', { class: 'lesson-cards illustrated' }, ...extraLessons.map((lesson) => card(lesson, ''))),
      forTeachers(),
    ),
  );
  return page;
}

function courseProgress(clear: () => void): HTMLElement {
  const next = lessonToContinue(course);
  const finished = course.filter((lesson) => progressOf(lesson).isFinished).length;
  return h(
    'div',
    { class: 'course-progress' },
    next &&
      h('a', { class: 'primary', href: progressOf(next).address }, t`Continue: ${translated(next.title)}`),
    h('p', {}, t`You have finished ${finished} of ${course.length} lessons.`),
    h('button', { type: 'button', class: 'plain', onclick: clear }, t`Clear my answers`),
  );
}

/** Returns the URL fragment at which the learner continues the course, or null if they have not begun. */
export function continueAddress(): string | null {
  if (!hasProgress(lessons)) return null;
  const next = lessonToContinue(course);
  return next === undefined ? '#lessons' : progressOf(next).address;
}

function card(lesson: Lesson, number: string): HTMLElement {
  const { id, title, summary, steps } = lesson;
  const { isFinished, answered, address } = progressOf(lesson);
  return h(
    'li',
    {},
    h(
      'a',
      { class: 'lesson-card', href: address },
      thumbnail(id),
      h(
        'span',
        { class: 'lesson-card-text' },
        h('strong', {}, `${number}${translated(title)}`),
        h('span', {}, `${translated(summary)} ${modelNotice(lesson)}`),
        isFinished
          ? h('span', { class: 'lesson-progress is-finished' }, t`\u2713 finished`)
          : answered > 0
            ? h('span', { class: 'lesson-progress' }, t`${answered} of ${steps.length} steps answered`)
            : h('span', { class: 'quiet' }, t`${steps.length} steps`),
      ),
    ),
  );
}

/** Returns the lesson's thumbnail in the current theme. A viewer that was saved as one file has none. */
function thumbnail(id: string): HTMLElement | null {
  const src = thumbnails[`./thumbnails/${id}-${document.documentElement.dataset['theme']}.png`];
  if (src === undefined || document.getElementById(simulatorId) !== null) return null;
  return h('img', { loading: 'lazy', alt: '', width: 480, height: 300, src });
}

function forTeachers(): HTMLElement {
  const status = h('span', { role: 'status' });
  const save = async (): Promise<void> => {
    try {
      const page = await (await import('../panels/export_dialog.ts')).pageWithSimulator();
      download('detcd.html', page);
      status.textContent = `detcd.html: ${(page.size / 1e6).toFixed(1)} MB`;
    } catch (error) {
      status.textContent = t`Not saved: ${reasonOf(error)}`;
    }
  };
  const item = (name: string, text: string): HTMLElement => h('li', {}, h('b', {}, name), text);
  return h(
    'section',
    { class: 'for-teachers', 'aria-labelledby': 'teachers-title' },
    h('h2', { id: 'teachers-title' }, t`For a lecture`),
    h(
      'ul',
      {},
      item(t`Present`, t`On the stage of any lesson: full screen, large type, a clicker, and notes for you.`),
      item(t`Share`, t`A link and a QR code for any moment, an iframe for slides, a picture, a GIF.`),
      item(t`No network?`, t`One file has all lessons and the simulator. It runs from a USB drive.`),
    ),
    h(
      'p',
      {},
      status,
      h('button', { type: 'button', class: 'plain', onclick: () => void save() }, t`Save all as one file`),
    ),
  );
}
