// A preload that lets contract_survey.cjs see Node's bindings, including those of private module instances.
if (process.execArgv.includes('--expose-internals')) {
  const vm = require('node:vm');
  const { internalBinding } = require('internal/test/binding');
  // In a preload, that module also defines these.
  for (const name of ['internalBinding', 'primordials']) delete globalThis[name];
  const privateBindings = {};
  const { compileFunction } = vm;
  vm.compileFunction = (code, names, options) => {
    const run = compileFunction(code, names, options);
    const at = names?.indexOf('internalBinding') ?? -1;
    const spyOn = (bindingOf) => (name) => {
      const binding = bindingOf(name);
      if (binding !== internalBinding(name)) (privateBindings[name] ??= []).push(binding);
      return binding;
    };
    return at < 0 ? run : (...args) => run(...args.with(at, spyOn(args[at])));
  };
  require('node:module').syncBuiltinESMExports();
  const spy = (globalThis[Symbol.for('spy')] = { internalBinding, privateBindings, require });
  if (require('node:worker_threads').isMainThread) return;
  const timers = require('node:timers');
  const { setTimeout } = timers;
  const { natives } = internalBinding('builtins');
  Object.defineProperty(timers, 'setTimeout', {
    get: () => setTimeout,
    set(value) {
      Object.defineProperty(timers, 'setTimeout', { value, writable: true });
      const loaded = process.moduleLoadList.map((line) => line.replace('NativeModule ', ''));
      spy.withRealTimers = loaded.filter((id) => /= require\('(?:internal\/)?timers/.test(natives[id]));
    },
  });
}
