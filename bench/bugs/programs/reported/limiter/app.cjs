// Bug: limiter 1.1.2 measures its interval on the wall clock, so it grants no tokens for as long as the clock
// was set back (jhurliman/node-rate-limiter#48).
// Fix: upgrade to 1.1.3.
const { RateLimiter } = process.env.FIXED === '1' ? require('limiter-fixed') : require('limiter-buggy');

const limiter = new RateLimiter(5, 'second');

// The wait is counted in ticks, which a pause of the process does not add to.
let ticks = 0;
setInterval(() => ++ticks === 20 && console.log('wrong: no token for two intervals'), 100);

function work() {
  limiter.removeTokens(1, () => {
    ticks = 0;
    console.log('ok');
    work();
  });
}

work();
