import { it } from 'vitest';
import { isTutorial } from './documents.ts';
import { runDocument, toFollow } from './follow.ts';

it.concurrent.each(toFollow.filter(isTutorial))('%s', (path) => runDocument(path));
