import { createProgramHost } from '../runtimes/callback/modules/program_host.ts';

/** The argument of the bundle of a scenario's programs (runtimes/node/bundler_program.ts). */
export const programHost = createProgramHost();

/** Whether the programs in a scenario's bundle use `async`, a global object, a package, or one of Node's modules. */
export function needsProgramBundle(code: string): boolean {
  const imported = code.matchAll(/(?:^import (?:[^;"]*? from )?|\b(?:import|__require)\()"([^"\n]*)"/gm);
  return (
    /\b(?:async\b|globalThis\b|global[.[]|process(?:\[|\.(?!env\b|getBuiltinModule)))/.test(
      code.slice(0, code.lastIndexOf('//# sourceMappingURL=')),
    ) || imported.some(([, name = '']) => !/^detcd(?:\/|$)/.test(name))
  );
}
