import { deflateSync, gunzipSync, gzipSync } from 'node:zlib';
import { expect, it, onTestFinished } from 'vitest';
import { setGzipSystem, type ZlibBinding } from '../../../../sim/runtimes/javascript/zlib.ts';

it("gzip's header names the given system, and nothing else changes", () => {
  const binding = (Reflect.get(process, 'binding') as (name: string) => ZlibBinding)('zlib');
  const { Zlib } = binding;
  onTestFinished(() => void (binding.Zlib = Zlib));
  const text = Array.from({ length: 1000 }, (_, i) => i).join();
  const compress = () => gzipSync(text, { chunkSize: 64 });
  const [own, deflated] = [compress(), deflateSync(text)];
  const twice = gzipSync(own);
  const [windows, unix] = [10, 3];
  for (const system of [windows, unix]) {
    setGzipSystem(binding, system);
    expect([...compress()]).toEqual([...own].with(9, system));
    expect([gunzipSync(twice), deflateSync(text)]).toEqual([own, deflated]);
  }
});
