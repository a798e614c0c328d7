/** The system calls for the heap, anonymous mappings and System V shared memory. */
import { msg } from '../../../base/message.ts';
import { Errno, hasFlag, SystemError } from '../kernel/abi.ts';
import { failUnsupported, type SystemCalls } from '../kernel/executor.ts';
import type { Kernel, Segment } from '../kernel/kernel.ts';
import { memoryBytesMax, type Region } from '../kernel/memory.ts';

const MapFlag = { shared: 1, fixed: 0x10, anonymous: 0x20, hugePages: 0x40000 } as const;
const IpcFlag = { create: 0o1000, exclusive: 0o2000 } as const;
const IpcCommand = { remove: 0, status: 2 } as const;
const privateKey = 0;

/** Allocates memory for the running process. Throws ENOMEM, and warns, if there is not enough. */
export function allocate(kernel: Kernel, size: number, isShared = false): Region {
  const region = kernel.memory.allocate(size >>> 0, isShared);
  if (region !== null) return region;
  kernel.host.world.warn(
    msg(
      'posix/out-of-memory',
      '{program} on {machine} is out of memory: all its processes share {mebibytes} MiB',
      {
        machine: kernel.host.name,
        program: kernel.process.image.name,
        mebibytes: memoryBytesMax / 2 ** 20,
      },
    ),
  );
  throw new SystemError('ENOMEM');
}

function mmap(kernel: Kernel, size: number, flags: number): number {
  // Not every filesystem can map files, and huge pages may not be configured (mmap(2)).
  if (!hasFlag(flags, MapFlag.anonymous)) return -Errno.ENODEV;
  if (hasFlag(flags, MapFlag.hugePages)) return -Errno.ENOMEM;
  if (hasFlag(flags, MapFlag.fixed)) failUnsupported(kernel, 'MAP_FIXED');
  if (size === 0) return -Errno.EINVAL;
  return kernel.map(allocate(kernel, size, hasFlag(flags, MapFlag.shared))).region.at;
}

function munmap(kernel: Kernel, at: number, size: number): number {
  const mapping = kernel.process.mappings.find(({ region }) => region.at === at && region.size - size < 4096);
  kernel.unmap(mapping ?? failUnsupported(kernel, 'munmap() of part of a mapping'));
  return 0;
}

function shmget(kernel: Kernel, key: number, size: number, flags: number): number {
  const { segments, process } = kernel;
  const [id, known] = [...segments].find(([, each]) => each.key === key && key !== privateKey) ?? [];
  if (id !== undefined && known !== undefined) {
    if (hasFlag(flags, IpcFlag.create) && hasFlag(flags, IpcFlag.exclusive)) return -Errno.EEXIST;
    return size > known.size ? -Errno.EINVAL : id;
  }
  if (key !== privateKey && !hasFlag(flags, IpcFlag.create)) return -Errno.ENOENT;
  if (size === 0) return -Errno.EINVAL;
  const region = allocate(kernel, size, true);
  region.users++;
  segments.set(++kernel.segmentCount, { key, size, creator: process.pid, image: process.image, region });
  return kernel.segmentCount;
}

function segmentOf({ segments }: Kernel, id: number): Segment {
  const segment = segments.get(id);
  if (segment === undefined) throw new SystemError('EINVAL');
  return segment;
}

function shmat(kernel: Kernel, id: number, at: number): number {
  const { image, region } = segmentOf(kernel, id);
  if (image !== kernel.process.image) failUnsupported(kernel, 'shared memory of another program');
  return at === 0 || at === region.at ? kernel.map(region).region.at : -Errno.EINVAL;
}

function shmdt(kernel: Kernel, at: number): number {
  const mapping = kernel.process.mappings.find(({ region }) => region.at === at && region.isShared);
  if (mapping === undefined) return -Errno.EINVAL;
  kernel.unmap(mapping);
  return 0;
}

/** `at` points to a `struct kernel_segment`. A removed segment lives on while it is attached. */
function shmctl(kernel: Kernel, id: number, command: number, at: number): number {
  const { key, size, creator, image, region } = segmentOf(kernel, id);
  if (command === IpcCommand.status) kernel.memory.setInts(at, key, size, region.users - 1, creator);
  else if (command === IpcCommand.remove) {
    kernel.segments.delete(id);
    image.instance.memory.release(region);
  } else failUnsupported(kernel, `shmctl(${command})`);
  return 0;
}

/** The system calls of this module. */
export const memoryCalls = {
  grow_heap: (kernel: Kernel, size: number) => kernel.map(allocate(kernel, size)).region.at,
  mmap,
  munmap,
  /** Advice may be ignored. */
  madvise: () => 0,
  shmget,
  shmat,
  shmdt,
  shmctl,
} satisfies SystemCalls;
