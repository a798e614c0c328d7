import { it } from 'vitest';
import { inClone } from './documents.ts';
import { runDocument } from './follow.ts';

it.each(inClone)('%s', (path) => runDocument(path));
