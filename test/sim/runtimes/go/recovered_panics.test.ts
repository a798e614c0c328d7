/** Stacks of gRPC, which the programs in testdata do not depend on. A `>` marks the call that recovers. */
import { expect, it } from 'vitest';
import { hasCrashedHandler, type PanicCall } from '../../../../sim/runtimes/go/recovered_panics.ts';

const callOf = (name: string): PanicCall => ({
  name: name.replace('>', ''),
  owner: name.includes('runtime.') ? 'standard' : name.includes('/') ? 'dependency' : 'program',
  isRecovering: name.startsWith('>'),
});
const crashes = (...names: string[]) => hasCrashedHandler(['runtime.gopanic', ...names].map(callOf), false);
const server = 'google.golang.org/grpc.(*Server).handleStream';
const stub = 'shop._Shop_Buy_Handler';

it('a runtime error that ends a gRPC method is a crash, even if it is recovered', () => {
  expect([
    crashes('main.(*shop).Buy', `${stub}.func1`, '>main.recoverUnary', stub, server),
    crashes('main.(*shop).Buy', stub, '>example.com/recovery.Stream.func1', server),
    crashes('>main.(*shop).Buy', stub, server),
  ]).toEqual([true, true, true]);
});

it('one that a helper of the method recovers from is none', () => {
  expect(crashes('>main.trySend', 'main.(*shop).Buy', stub, server)).toBe(false);
});

it('one outside any request is none', () => {
  expect(crashes('main.work', '>main.guarded', 'main.main')).toBe(false);
});
