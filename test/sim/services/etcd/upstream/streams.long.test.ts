import { describe } from 'vitest';
import { testStreams } from '../../../../core/client/streams.ts';
import { hasGo } from '../../../runtimes/go/support.ts';

describe.skipIf(!hasGo)('streams to upstream etcd', () => testStreams({ version: '3.6' }));
