/** The strategy `cut-append`, on programs that need longer than the fault phase to fill a block. */
import { expect, it } from 'vitest';
import { simulated } from '../runtimes/node/project.ts';

/** Runs a program that checks its log when it starts, and adds a record of 100 bytes twice a second. */
function runWith(addRecord: string) {
  const source = `const fs = require('fs'), path = '/data/log', record = 'x'.repeat(99) + '\\n';
    fs.appendFileSync(path, '');
    const size = () => fs.statSync(path).size;
    console.log(size() % 100 === 0 ? 'intact' : size() > 4096 ? 'damaged inside' : 'damaged at the end');
    setInterval(() => { const before = size(); ${addRecord} }, 500);`;
  return simulated({ 'app.js': source }, { durationMs: 8000, nemesis: { strategies: ['cut-append'] } });
}

it.for([
  ['', 'damaged inside'],
  ['fs.truncateSync(path, before)', 'intact'],
])('restarts a program that has written on after a cut append (%#)', { tags: 'slow' }, ([undo, state]) => {
  const { lines } = runWith(
    `try { fs.appendFileSync(path, record) } catch ({ code }) { console.log(code); ${undo} }`,
  );
  expect(lines.slice(0, 3)).toEqual(['intact', 'ENOSPC', state]);
});

it('leaves a program alone that does not append', { tags: 'slow' }, () => {
  expect(runWith('fs.writeFileSync(path, record)').info.faultSchedule).toEqual([]);
});
