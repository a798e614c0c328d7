/** Lets an ES module import WebAssembly, through a generated ES module that instantiates it. */

/** The parts of the WebAssembly API that are used here. Node's type definitions lack it. */
const { Module } = Reflect.get(globalThis, 'WebAssembly') as {
  readonly Module: (new (bytes: Uint8Array, options: object) => object) & {
    imports(module: object): { readonly module: string }[];
    exports(module: object): { readonly name: string; readonly kind: string }[];
  };
};

/** Compiles a file's bytes with Node's options. The result is the value of `import source`. */
export function compileWasm(bytes: Uint8Array): object {
  return new Module(bytes, { builtins: ['js-string'], importedStringConstants: 'wasm:js/string-constants' });
}

/** Returns an ES module that has the imports and exports of `module`. `url` is that of its file. */
export function wrapperOf(module: object, url: string): string {
  const specifiers = [...new Set(Module.imports(module).map((each) => JSON.stringify(each.module)))];
  const imports = specifiers.map((specifier, at) => `${specifier}: i${at}`).join();
  return [
    `import source compiled from ${JSON.stringify(url)};`,
    ...specifiers.map((specifier, at) => `import * as i${at} from ${specifier};`),
    `const instance = new WebAssembly.Instance(compiled, { ${imports} });`,
    ...Module.exports(module).map(({ name, kind }, at) => {
      const value = `instance.exports[${JSON.stringify(name)}]${kind === 'global' ? '.value' : ''}`;
      return `const e${at} = ${value}; export { e${at} as ${JSON.stringify(name)} };`;
    }),
  ].join(' ');
}
