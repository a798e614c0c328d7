/** `alarm list` and `alarm disarm`. */
import type { AlarmResponse } from '../../core/api/maintenance.ts';
import type { CtlCommand } from './command.ts';
import { badArgs } from './failure.ts';
import { fieldLine, headerFields, join, lines, type CtlOutput, messageOutput } from './output.ts';
import * as schema from '../../core/api/maintenance.ts';

const alarmList: CtlCommand = {
  name: 'alarm list',
  usage: '',
  summary: 'lists the alarms',
  async run(ctl, { words }) {
    if (words.length > 0) throw badArgs('alarm list command accepts no arguments');
    const client = await ctl.connect();
    ctl.show(alarmsOutput(await client.call('alarm', { action: 'GET', memberID: 0n, alarm: 'NONE' })));
  },
};

const alarmDisarm: CtlCommand = {
  name: 'alarm disarm',
  usage: '',
  summary: 'disarms all alarms',
  async run(ctl, { words }) {
    if (words.length > 0) throw badArgs('alarm disarm command accepts no arguments');
    const client = await ctl.connect();
    const { alarms } = await client.call('alarm', { action: 'GET', memberID: 0n, alarm: 'NONE' });
    const ended = [];
    for (const { memberID, alarm } of alarms) {
      const result = await client.call('alarm', { action: 'DEACTIVATE', memberID, alarm });
      ended.push(...result.alarms);
    }
    ctl.show(alarmsOutput({ alarms: ended }));
  },
};

/** The subcommands of `alarm`. */
export const alarmCommands: readonly CtlCommand[] = [alarmList, alarmDisarm];

function alarmsOutput(response: AlarmResponse): CtlOutput {
  const { header, alarms } = response;
  return messageOutput(schema.alarmResponse, response, {
    simple: () => lines(...alarms.map(({ memberID, alarm }) => `memberID:${memberID} alarm:${alarm} `)),
    // Print the header only if the response has one, because etcd sends none in an alarm response. (etcdctl
    // assumes a header, and panics with `-w fields`.)
    fields: () =>
      join([
        ...(header === undefined ? [] : [headerFields(header)]),
        ...alarms.flatMap(({ memberID, alarm }) => [
          fieldLine('MemberID', memberID),
          fieldLine('AlarmType', alarm),
          lines(''),
        ]),
      ]),
  });
}
