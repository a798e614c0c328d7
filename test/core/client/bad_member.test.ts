import { describe } from 'vitest';
import { testBadMember } from './bad_member.ts';

describe("one bad member of detcd's etcd", { tags: 'slow' }, () => testBadMember({}));
