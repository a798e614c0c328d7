import { describe } from 'vitest';
import { testBadMember } from '../client/bad_member.ts';

describe('one bad member of upstream etcd', () => testBadMember({ version: '3.6' }));
