// The package has no types. This is the part of it that parsers_main.ts uses.
declare module 'picomatch' {
  export default function picomatch(glob: string, options: { posix: boolean }): (path: string) => boolean;
}
