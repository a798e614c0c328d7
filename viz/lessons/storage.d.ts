import { type Lesson } from './lesson.ts';
export declare const writeAheadLog: Lesson;
export declare const mvcc: Lesson;
//# sourceMappingURL=storage.d.ts.map
