// Re-exports the viewer's model for unit tests.
import type { RunFile } from '../../sim/trace/codec.ts';
import { columnsOf } from '../../viz/model/build_columns.ts';
import { modelOfColumns, type RunModel } from '../../viz/model/run_model.ts';
import { columnsOfTrace } from '../../viz/model/trace.ts';

export { inChinese } from './languages.ts';
export * from '../../viz/model/build_columns.ts';
export * from '../../viz/model/messages.ts';
export * from '../../viz/model/disk.ts';
export * from '../../viz/model/trace.ts';
export * from '../../viz/model/faults.ts';
export * from '../../viz/drawing/frame.ts';
export * from '../../viz/model/operations.ts';
export * from '../../viz/model/members.ts';
export * from '../../viz/model/rare.ts';
export * from '../../viz/model/run_model.ts';
export * from '../../viz/drawing/pen.ts';
export * from '../../viz/drawing/rows.ts';
export * from '../../viz/drawing/messages.ts';
export * from '../../viz/model/text.ts';
export * from '../../viz/drawing/theme.ts';
export * from '../../viz/model/describe_event.ts';
export { formatShortDuration } from '../../sim/faults/fault.ts';
export * from '../../viz/model/run_source.ts';
export * from '../../viz/model/load_protocol.ts';
export * from '../../viz/model/event_rows.ts';
export * from '../../viz/model/event_search.ts';
export * from '../../viz/model/search_query.ts';
export * from '../../viz/panels/event_table.ts';
export * from '../../viz/panels/compare.ts';
export * from '../../viz/model/flags.ts';
export * from '../../viz/model/chapters.ts';
export * from '../../viz/panels/run_summary.ts';
export { formatLogLine } from '../../viz/model/logs.ts';

/** Builds the model of an in-memory run. */
export function modelOf({ info, trace }: RunFile): RunModel {
  return modelOfColumns(columnsOf(info, columnsOfTrace(trace)));
}
export { groupNames } from '../../viz/model/messages.ts';
export { plainName } from '../../viz/model/text.ts';
