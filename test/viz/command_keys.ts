import { commands } from '../../viz/page/commands.ts';

/** The viewer's keyboard commands without their handlers, for tests that run outside a browser. */
export const commandKeys: readonly {
  readonly keys: readonly string[];
  readonly shown: string;
  readonly description: string;
}[] = commands.map(({ keys, shown, description }) => ({ keys, shown, description }));
