/** Follows the pages of the docs that are not tutorials. */
import { describe, it, type TestContext } from 'vitest';
import { hasGo } from '../../sim/runtimes/go/support.ts';
import { blocksOf, inClone, isTutorial, read } from './documents.ts';
import { runDocument, toFollow } from './follow.ts';

const guides = toFollow.filter((path) => !isTutorial(path) && !inClone.includes(path));
const serves = (path: string): boolean => /^(?:npx detcd etcd serve|\$ etcd) /m.test(read(path));

function follow(path: string, { skip }: TestContext): Promise<void> {
  const needsGo = blocksOf(path).some(({ language, text }) => language === 'go' || text.includes(' --etcd '));
  skip(needsGo && !hasGo, 'needs Go');
  return runDocument(path);
}

describe.concurrent("in turn, because they share etcd's ports", () => {
  it.for(guides.filter(serves))('%s', { concurrent: false }, follow);
});
it.concurrent.for(guides.filter((path) => !serves(path)))('%s', follow);
