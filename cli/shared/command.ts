/**
 * The setup that all commands of `detcd` share. It must not import the simulator, which would slow down
 * `--help`.
 */
import { Command, Option } from 'commander';
import { printOut } from '../../core/host/printing.ts';
import { whenLoaded } from '../../sim/load/still_loading.ts';
import { wrapped } from '../../sim/report/format.ts';
import { UsageError } from '../../sim/base/usage_error.ts';

/** An exit code. Only commands that wait for threads or the network return a promise. */
export type ExitCode = number | Promise<number>;

/** The flags of a command that calls `json()`. */
export interface JsonFlags {
  readonly json?: true;
}

/** A commander command whose handler returns an exit code. */
export class CliCommand extends Command {
  private readonly outcome: { code: ExitCode };

  /**
   * `outcome` receives the handler's exit code. The root command and all its subcommands share one such
   * object.
   */
  constructor(name?: string, outcome: { code: ExitCode } = { code: 0 }) {
    super(name);
    this.outcome = outcome;
  }

  override createCommand(name?: string): CliCommand {
    return new CliCommand(name, this.outcome);
  }

  /**
   * Adds an option. If it takes a value, an empty one (such as an unset shell variable) is rejected, and
   * errors from its parser are prefixed with the flag's name.
   */
  override addOption(option: Option): this {
    if (!option.required) return super.addOption(option);
    const parse = option.parseArg?.bind(option);
    option.argParser((text, previous: unknown) => {
      if (text === '') throw new UsageError(`${option.long} needs a value.`);
      try {
        return parse === undefined ? text : parse(text, previous);
      } catch (error) {
        throw error instanceof UsageError ? new UsageError(`${option.long}: ${error.message}`) : error;
      }
    });
    return super.addOption(option);
  }

  /** Adds a set of flags that several commands share. */
  addOptions(options: readonly Option[]): this {
    for (const option of options) this.addOption(option);
    return this;
  }

  /** Adds a flag that selects a mode, and the flags that are a usage error without it. */
  addMode(selector: Option, options: readonly Option[]): this {
    for (const option of [selector, ...options]) this.addOption(option.helpGroup(`With ${selector.long}:`));
    return this.hook('preAction', () => {
      if (!this.isGiven(selector)) this.rejectFlags(options, `applies only with ${selector.long}`);
    });
  }

  /** Throws UsageError if the command line has one of these flags. `problem` follows the flag's name. */
  rejectFlags(options: readonly Option[], problem: string): void {
    const given = options.find((option) => this.isGiven(option));
    if (given !== undefined) throw new UsageError(`${given.long} ${problem}.`);
  }

  private isGiven(option: Option): boolean {
    // `--out` and `--no-out` share one value.
    const name = option.attributeName();
    return (
      this.getOptionValueSource(name) === 'cli' && option.negate === (this.getOptionValue(name) === false)
    );
  }

  /** Passes the words after `--` to the handler as the flag `goArgs`. */
  takesGoArgs(): this {
    const parseOptions = this.parseOptions.bind(this);
    this.parseOptions = (args) => {
      const end = args.includes('--') ? args.indexOf('--') : args.length;
      const misplaced = args.slice(0, end).find((word) => /^-(?:v$|[a-z]{3})/.test(word));
      if (misplaced !== undefined)
        throw new UsageError(`${misplaced}: put the flags of go test last, after \`--\`.`);
      if (end + 1 < args.length) this.setOptionValue('goArgs', args.slice(end + 1));
      return parseOptions(args.slice(0, end));
    };
    return this.usage(`${this.usage()} [-- GO_TEST_FLAGS...]`);
  }

  /** Adds `--json`. `detail` is appended to its description. */
  json(detail = ''): this {
    return this.option('--json', `print the result as JSON ${detail}`.trimEnd());
  }

  /** Adds `--verbose`. The JSON has all details anyway. */
  verbose(details = 'every check, goal and knob'): this {
    return this.addOption(new Option('--verbose', `print more details (${details})`).conflicts('json'));
  }

  /** Sets the description. Its paragraphs are reflowed to the terminal's width. */
  explain(text: string): this {
    return this.description(text.replaceAll(/\n\s*/g, (space) => (space.includes('\n\n') ? '\n\n' : ' ')));
  }

  /** Documents the exit codes at the end of the help. */
  exitCodes(text: string): this {
    return this.addHelpText('after', `\nExit codes:\n${wrapped(text.replaceAll(/\s+/g, ' '), '  ', 80)}`);
  }

  /** Lets subcommands take this command's flags, and appends their help to its own. */
  withSubcommands(): this {
    return this.enablePositionalOptions(false).addHelpText('after', () =>
      this.commands
        .filter((each) => this.createHelp().visibleCommands(this).includes(each))
        .map((each) => `\n${each.helpInformation().trimEnd()}`)
        .join('\n'),
    );
  }

  /**
   * Sets the command's handler. It receives the positional arguments and then the flags, and throws
   * UsageError for invalid input.
   */
  runs(handler: (...args: never[]) => ExitCode): this {
    return this.action(() => {
      const args = [...this.processedArgs, this.optsWithGlobals()] as never[];
      this.outcome.code = whenLoaded(() => handler(...args));
    });
  }

  /** Like `runs`, for a handler that parses the command line itself. */
  runsUnparsed(handler: (args: readonly string[]) => ExitCode): this {
    return this.allowUnknownOption()
      .allowExcessArguments()
      .runs(() => handler(this.parent?.args.slice(1) ?? []));
  }

  /** Parses the command line and calls the handler. */
  execute(args: readonly string[]): ExitCode {
    return this.parse(args, { from: 'user' }).outcome.code;
  }
}

/**
 * Calls `stop` on each SIGINT and SIGTERM, until the returned function is called. One Ctrl+C can arrive
 * twice, because a parent such as npx forwards it.
 */
export function onInterrupt(stop: (signal: NodeJS.Signals) => void): () => void {
  process.on('SIGINT', stop).on('SIGTERM', stop);
  return () => void process.off('SIGINT', stop).off('SIGTERM', stop);
}

export function print(text: string): void {
  printOut(`${text}\n`);
}

export function printJson(value: unknown): void {
  print(JSON.stringify(value, null, 2));
}
