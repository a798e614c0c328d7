import { describe } from 'vitest';
import { testStreams } from './streams.ts';

describe("streams to detcd's etcd", { tags: 'slow' }, () => testStreams({}));
