// The interface of a subcommand, and argument parsing.

import { readFileSync } from 'node:fs';
import { type ParseArgsConfig, parseArgs } from 'node:util';
import { encryptedFileSystem, type FileSystem, IoError, Keyring, nodeFileSystem } from 'nori-io';
import { nearestName } from 'nori-observe/option-names';
import { codeOf } from '../base/errors.js';
import { type ExitCode, usageFailure } from './failure.js';

type OptionValue = string | boolean | undefined;

const KEY_OPTION = 'encryption-key-file';

/** The help line of the option that every command takes. */
export const KEY_HELP = [
  `--${KEY_OPTION} FILE`,
  'one base64 key per line; the first encrypts, and all decrypt',
] as const;

/** Parsed arguments. */
export interface Arguments {
  readonly positionals: readonly string[];
  /** The real file system, with the keys of `--encryption-key-file`. */
  readonly fs: FileSystem;
  /** The value of an option that takes one. */
  text(name: string): string | undefined;
  /** Whether a boolean flag was given. */
  has(name: string): boolean;
}

/** A subcommand. Each has a file of the same name. */
export interface Command {
  /** The synopsis after the name: `DIR [--option VALUE]`. */
  readonly usage: string;
  readonly summary: string;
  /** A line for each option. */
  readonly help: readonly (readonly [option: string, what: string])[];
  readonly options: NonNullable<ParseArgsConfig['options']>;
  /** Names of the required positional arguments. */
  readonly positionals: readonly string[];
  run(args: Arguments): Promise<ExitCode>;
}

/**
 * Parses the arguments after the command name.
 * @throws UsageFailure
 */
export const readArguments = (name: string, command: Command, args: readonly string[]): Arguments => {
  const { values, positionals } = parse(command, args);
  if (positionals.length !== command.positionals.length) {
    throw usageFailure(`${name} requires ${command.positionals.join(' ')}; see nori-lsm ${name} --help`);
  }
  const empty = positionals.indexOf('');
  if (empty >= 0) throw usageFailure(`${command.positionals[empty]} is empty`);
  const keys = readKeys(values[KEY_OPTION]);
  return {
    positionals,
    fs: keys ? encryptedFileSystem(nodeFileSystem, keys) : nodeFileSystem,
    text: (option) => {
      const value = values[option];
      return typeof value === 'string' ? value : undefined;
    },
    has: (option) => values[option] === true,
  };
};

const readKeys = (path: OptionValue): Keyring | undefined => {
  if (typeof path !== 'string') return undefined;
  try {
    return Keyring.from(readFileSync(path), `the encryption key file ${path}`);
  } catch (error) {
    if (error instanceof IoError) throw usageFailure(error.message);
    // The path is left out, because it may be a key that was given in its place.
    const reason = codeOf(error) === 'ENOENT' ? 'there is no such file' : codeOf(error);
    throw usageFailure(`cannot read the encryption key file that --${KEY_OPTION} names: ${reason}`);
  }
};

const parse = (
  command: Command,
  args: readonly string[],
): { readonly values: Readonly<Record<string, OptionValue>>; readonly positionals: readonly string[] } => {
  const options = { ...command.options, [KEY_OPTION]: { type: 'string' as const } };
  try {
    const { values, positionals, tokens } = parseArgs({
      args: [...args],
      options,
      allowPositionals: true,
      tokens: true,
    });
    const given = tokens.flatMap((token) => (token.kind === 'option' && token.value !== undefined ? token.name : []));
    const repeated = given.find((name, i) => given.indexOf(name) < i);
    if (repeated !== undefined) throw new Error(`--${repeated} is given more than once`);
    return { values: values as Record<string, OptionValue>, positionals };
  } catch (error) {
    const problem = (error as Error).message.split('. ')[0]!;
    const unknown = /^Unknown option '(.*)'/.exec(problem)?.[1];
    const nearest = unknown && nearestName(unknown, Object.keys(options));
    throw usageFailure(nearest ? `${problem}; did you mean --${nearest}?` : problem);
  }
};
