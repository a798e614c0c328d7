// Bug: redis 5.5.5 corrupts a character that is split between two reads (redis/node-redis#2993).
// Fix: upgrade.
const { createClient } = process.env.FIXED === '1' ? require('redis-fixed') : require('redis-buggy');

const client = createClient({ url: 'redis://redis:6379' }).on('error', () => {});
const value = '€'.repeat(700);

async function writeAndRead() {
  try {
    await client.set('k', value);
    const read = await client.get('k');
    if (read !== null) console.log(read === value ? 'ok' : 'wrong: a value came back corrupted');
  } catch {}
}

client.connect().then(
  () => setInterval(writeAndRead, 500),
  () => process.exit(1),
);
