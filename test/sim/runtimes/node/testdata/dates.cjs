// Prints what depends on the time zone and the locale. Three of the times are close to a change of DST.
for (const ms of [0, -3e12, 1772953199000, 1772953200000, 1793512800000, NaN]) {
  const date = new Date(ms);
  console.log(String(date), date.getDay(), date.getTimezoneOffset(), date.toLocaleString());
  console.log(date.setHours(2, 30), date.setMonth(5), date.setFullYear(2000), date.toDateString());
}
const texts = ['2026-03-08', '2026-03-08T02:30', '2026-11-01T01:30:00.5', '2026-03-08 12:00', 'Mar 8, 2026'];
const zoned = ['2026-03-08T02:30+01:00', 'Sun, 08 Mar 2026 02:30:00 GMT', '3/8/2026 1:00 PM EST', 'nonsense'];
console.log([...texts, ...zoned, String(new Date(0))].map((text) => +new Date(text)).join());
console.log(+new Date(2026, 10, 1, 1, 30), +new (class extends Date {})(99, 0), new Date(0).constructor === Date);
console.log(+new Date(/.+/.exec('2026-03-08 12:00')), +new Date(new Date(5)), +new Date(Object(5)), new Date(0).setYear(99));
console.log((1234.5).toLocaleString(), ['z', 'ä'].toSorted((a, b) => a.localeCompare(b)).join());
console.log(Intl.DateTimeFormat(undefined, { timeStyle: 'short' }).format(0), new Intl.NumberFormat().format(1e6));
const time = globalThis.Temporal?.ZonedDateTime.from('2026-03-09T02:30[Europe/Paris]');
const parts = time ? [time, time.toInstant(), time.toPlainDateTime(), time.toPlainDate(), time.toPlainTime(), Temporal.Duration.from('PT100000H')] : [];
for (const each of parts) console.log(each.toLocaleString());
process.env.TZ = 'Asia/Tokyo';
console.log(new Date(0).getHours(), require('vm').runInNewContext('new Date(0).getHours()'));
