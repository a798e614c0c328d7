/**
 * Reads a Jepsen history whose events are maps, in EDN or JSON:
 *
 *     {:process 3, :type :invoke, :f :cas, :value [1 2]}
 *     {"process": 3, "type": "invoke", "f": "cas", "value": [1, 2]}
 *
 * map_scanner.ts reads the usual events from the bytes. Where it declines one, the parser takes over for
 * whole lines, and hands back when it has used them up between two events.
 */
import { type Edn, EdnMap, excerptOf, keywordOf, visitEdn } from './edn.ts';
import { EventTable, Field, fieldNames } from './event_table.ts';
import { HistoryFormatError, type OnProgress } from './file_reading.ts';
import { ByteCursor, type HistorySource } from './history_bytes.ts';
import { historyOf, type JepsenHistory } from './jepsen.ts';
import { MapScanner } from './map_scanner.ts';
import type { ScanAhead } from './scanned_ahead.ts';

/** Reads event maps, skipping nemesis events. Throws HistoryFormatError. */
export function readJepsenMaps(
  source: HistorySource,
  isJson: boolean,
  onProgress?: OnProgress,
  scanAhead?: ScanAhead,
): JepsenHistory {
  const events = new EventTable(isJson, onProgress);
  const scanner = new MapScanner(new ByteCursor(source), events, isJson, scanAhead?.(isJson));
  const fields = new Int32Array(fieldNames.length);
  const read = (found: Edn, line: number): void => {
    const map = found instanceof EdnMap ? found : new EdnMap([]);
    if (keywordOf(map.get(':process')) === 'nemesis') return;
    for (let field = 0; field < Field.index; field++)
      fields[field] = events.values.idOf(map.get(keywords[field] as string));
    if (!events.isType(fields[Field.type] as number)) {
      const expected = ':process N, :type :invoke, :ok, :fail or :info, and :f';
      throw new HistoryFormatError(line, expected, excerptOf(found));
    }
    if (!events.add(line, fields)) return;
    events.indexes.setParsed(events.count - 1, map.get(':index') ?? null);
    events.times.setParsed(events.count - 1, map.get(':time') ?? null);
  };
  visitEdn(scanner.declinedText(), read, isJson, scanner);
  return historyOf(events);
}

const keywords = fieldNames.map((name) => `:${name}`);
