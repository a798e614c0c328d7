// Bug: nedb 1.2.1 rewrites its file without an fsync, so a power loss can erase the whole database
// (louischatriot/nedb#235).
// Fix: upgrade to 1.5.0.
const util = require('node:util');

// Both versions use these functions, which Node 23 removed.
Object.assign(util, { isDate: util.types.isDate, isRegExp: util.types.isRegExp });
const Datastore = process.env.FIXED === '1' ? require('nedb-fixed') : require('nedb-buggy');

const sensors = Number(process.env.SENSORS);
const db = new Datastore({ filename: '/data/sensors.db' });

function record() {
  const id = `sensor-${Math.floor(Math.random() * sensors)}`;
  db.update({ _id: id }, { $inc: { readings: 1 } }, {}, (error) => console.log(error ? 'failed' : 'ok'));
}

db.loadDatabase((error) => {
  if (error) process.exit(1);
  // A power loss may undo recent updates, but no document is ever removed.
  db.count({}, (_, count) => count === sensors || console.log('wrong: documents are missing', { count }));
  db.persistence.setAutocompactionInterval(10_000);
  setInterval(record, 1000);
});
