/** The interfaces between `detcd etcd ctl` and its commands. */
import type { ByteString } from '../../core/base/bytes.ts';
import type { ClientObserver } from '../../core/client/calls.ts';
import type { CtlClient } from './client.ts';
import type { TlsChoice } from './connection.ts';
import type { FlagSpec, FlagValues } from './flags.ts';
import type { CtlOutput } from './output.ts';

/** The context in which a command runs. */
export interface Ctl {
  readonly io: CtlIo;
  /** The values of the command's own flags and of the global flags. */
  readonly flags: FlagValues;
  readonly endpoints: readonly string[];
  readonly commandTimeoutMs: number;
  /** Connects and, with --user, authenticates. The client is closed when the command ends. */
  connect(options?: ConnectChoice): Promise<CtlClient>;
  /** Prints a response in the --write-out format. */
  show(output: CtlOutput): void;
  /** Prints a line of text. */
  println(line: string): void;
}

export interface ConnectChoice {
  /** The endpoints to connect to. Default: --endpoints. */
  readonly endpoints?: readonly string[];
  /** Default: the global TLS flags. */
  readonly tls?: TlsChoice;
  /** Skips authentication even with --user. */
  readonly isAnonymous?: true;
  readonly observer?: ClientObserver;
  /** Makes a member without a leader close the watches. */
  readonly requireLeader?: true;
}

export interface CtlArguments {
  /** The positional arguments after the command name. */
  readonly words: readonly string[];
  /** The number of positional arguments before `--`, or the number of all of them if there is no `--`. */
  readonly beforeDash: number;
}

export interface CtlCommand {
  /** One or two words, such as `put` or `lease grant`. */
  readonly name: string;
  /** Other names for the command, such as `compact` for `compaction`. */
  readonly aliases?: readonly string[];
  /** The argument syntax, for the help. */
  readonly usage: string;
  readonly summary: string;
  readonly flags?: readonly FlagSpec[];
  /** Runs the command. Rejects with CtlFailure, or with CallFailure (exit code 1). */
  run(ctl: Ctl, args: CtlArguments): Promise<void>;
}

/** A command's I/O and environment. Tests replace it to run commands in-process. */
export interface CtlIo {
  out(bytes: ByteString): void;
  err(text: string): void;
  /** Reads a line without its line ending. Returns null at EOF. */
  readLine(): Promise<string | null>;
  /** Reads all remaining input. */
  readAll(): Promise<ByteString>;
  /** Prompts for a password without echoing it. Returns an empty string if stdin is not a terminal. */
  readSecret(prompt: string): Promise<string>;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Resolves on SIGINT or SIGTERM. */
  readonly interrupted: Promise<void>;
}
