/** What a command is, and what it has to work with. */
import type { ByteString } from '../../core/base/bytes.ts';
import type { ClientObserver } from '../../core/client/calls.ts';
import type { CtlClient } from './client.ts';
import type { TlsChoice } from './connection.ts';
import type { FlagSpec, FlagValues } from './flags.ts';
import type { Shown } from './output.ts';

/** What a command has to work with. */
export interface Ctl {
  readonly io: CtlIo;
  /** The command's own flags and the global ones. */
  readonly flags: FlagValues;
  readonly endpoints: readonly string[];
  readonly commandTimeoutMs: number;
  /** Signed in, if there is a user. Closed when the command ends. */
  connect(options?: ConnectChoice): Promise<CtlClient>;
  /** Prints in the form that --write-out says. */
  show(shown: Shown): void;
  /** Prints a line of text. */
  say(line: string): void;
}

export interface ConnectChoice {
  /** Absent: those of --endpoints. */
  readonly endpoints?: readonly string[];
  /** Absent: as the flags say. */
  readonly tls?: TlsChoice;
  /** Signs nobody in, whatever the flags say. */
  readonly isAnonymous?: true;
  readonly observer?: ClientObserver;
}

export interface CtlArguments {
  /** Without the command itself. */
  readonly words: readonly string[];
  /** How many of them stand before `--`. */
  readonly beforeDash: number;
}

export interface CtlCommand {
  /** One word or two. */
  readonly name: string;
  /** Words that it is called by, too. */
  readonly otherNames?: readonly string[];
  /** What follows the name, for the help. */
  readonly usage: string;
  readonly summary: string;
  readonly flags?: readonly FlagSpec[];
  /** Resolves when it is done. Rejects with CtlFailure, or with CallFailure, whose exit code is 1. */
  run(ctl: Ctl, args: CtlArguments): Promise<void>;
}

/** The outside of a command: replaceable, so that tests can run commands in their own process. */
export interface CtlIo {
  out(bytes: ByteString): void;
  err(text: string): void;
  /** Lines without their ends; null at the end of the input. */
  readLine(): Promise<string | null>;
  /** All of the input that is left. */
  readAll(): Promise<ByteString>;
  /** Asks for a password on a terminal, without showing it; throws if there is no terminal. */
  readSecret(prompt: string): Promise<string>;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Resolves when the command is to end: SIGINT or SIGTERM. */
  readonly interrupted: Promise<void>;
}
