// Compares docs/cli.md with the commands, arguments and options that the program defines.
import { readFileSync } from 'node:fs';
import type { Command } from 'commander';
import { expect, test } from 'vitest';
import { buildProgram } from '../../src/cli/program.js';
import { flagOf, SETTINGS } from '../../src/config/settings.js';

const MANUAL = readFileSync(new URL('../../../../docs/cli.md', import.meta.url), 'utf8');
/** These are listed in docs/configuration.md. */
const SETTING_FLAGS = new Set(SETTINGS.map(flagOf));
const program = buildProgram();

/** Leaves out the commands that only group others. */
const runnableOf = (command: Command, name: string): [string, Command][] => {
  const children = command.commands.flatMap((child) => runnableOf(child, `${name} ${child.name()}`));
  return children.length === 0 || command.registeredArguments.length > 0 ? [[name, command], ...children] : children;
};
const commands = runnableOf(program, 'norikv');

const rowsOf = (command: Command): string[] => {
  const takesSettings = command.options.some(({ long }) => long === '--node-id');
  const row = (name: string, description: string, initial: unknown): string =>
    `| \`${name.replaceAll('|', '\\|')}\` | ${description.replaceAll('<', '\\<')} | ` +
    `${initial === undefined ? '' : `\`${initial}\` `}|`;
  return [
    ...command.registeredArguments.map((argument) =>
      row(argument.required ? `<${argument.name()}>` : `[${argument.name()}]`, argument.description, undefined),
    ),
    ...command.options
      .filter(({ long, hidden }) => !hidden && !(takesSettings && SETTING_FLAGS.has(long!)))
      .map(({ flags, description, defaultValue }) => row(flags, description, defaultValue)),
  ];
};

/** The rows of the first table under a heading. */
const documentedRows = (heading: string): string[] => {
  const section = MANUAL.split(`\n## ${heading}\n`)[1]?.split('\n## ')[0] ?? '';
  return /^\|---.*\n((?:\|.*\n)+)/m.exec(section)?.[1]?.trimEnd().split('\n') ?? [];
};

test('docs/cli.md has a section for every command, and no others', () => {
  const headings = [...MANUAL.matchAll(/^## (norikv .*)$/gm)].map(([, heading]) => heading);
  expect(headings).toEqual(commands.map(([name]) => name));
});

test.each([['Global options', program], ...commands] as const)(
  '%s lists its arguments and options',
  (name, command) => {
    expect(documentedRows(name)).toEqual(rowsOf(command));
  },
);
