/** Makes Node keep the compiled code of the modules that it loads afterwards. */
import { enableCompileCache } from 'node:module';
import { folderInCache } from '../core/host/cache_folder.ts';

// Node's default is a shared temporary directory, where another user could replace the code.
const folder = folderInCache('compile');
if (folder !== undefined) enableCompileCache(folder);
