import { createProgramHost } from '../runtimes/callback/modules/program_host.ts';

/** The argument of the bundle of a scenario's programs (runtimes/node/bundler_program.ts). */
export const programHost = createProgramHost();
