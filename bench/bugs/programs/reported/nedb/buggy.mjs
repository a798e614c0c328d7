import { defineCase, failsCheck, nothingWrong } from '../../shared.ts';

const documents = Array.from({ length: 100 }, (_, i) => `{"_id":"sensor-${i}","readings":0}\n`);

/** The report is about power loss, so a loss that needs only a full disk does not count. */
export const isExpected = (violation, { faultSchedule }) =>
  failsCheck(violation) && faultSchedule.some(({ kind }) => kind === 'crash');
export const variant = defineCase(import.meta.url, (program) => ({
  machines: {
    app: program('app.cjs', {
      mayFail: true,
      env: { SENSORS: String(documents.length) },
      files: { '/data/sensors.db': documents.join('') },
    }),
  },
  check: nothingWrong,
}));
export default variant(false);

/** A torn power loss only sometimes keeps the rename without the data. */
export function* script(nemesis) {
  for (let i = 0; i < 10; i++) {
    yield* nemesis.sleep(1500);
    yield* nemesis.bounce('app', 100, 'tear');
  }
}
