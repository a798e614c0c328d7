// Bug: version stamps must never decrease, but are taken from the wall clock, which can step back.
// Fix: never go below the last one.
let last = 0;

setInterval(() => {
  const now = Date.now();
  const id = process.env.FIXED === '1' ? Math.max(now, last) : now;
  console.log(id >= last ? 'ok' : 'wrong: a stamp is lower than an earlier one', { id });
  last = id;
}, 250);
