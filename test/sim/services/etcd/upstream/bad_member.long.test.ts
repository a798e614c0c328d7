import { describe } from 'vitest';
import { testBadMember } from '../../../../core/client/bad_member.ts';
import { hasGo } from '../../../runtimes/go/support.ts';

describe.skipIf(!hasGo)('one bad member of upstream etcd', () => testBadMember({ version: '3.6' }));
