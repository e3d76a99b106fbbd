// Generates the tables of docs/cli.md from the program's commands. `npm run docs` writes them.
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import type { Command } from 'commander';
import { expect, test } from 'vitest';
import { buildProgram } from '../../src/cli/program.js';
import { flagOf, SETTINGS } from '../../src/config/settings.js';

const FILE = fileURLToPath(new URL('../../../../docs/cli.md', import.meta.url));
const MANUAL = readFileSync(FILE, 'utf8');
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

/** Replaces the section's table of options, or appends one. */
const withTable = (section: string, command: Command): string => {
  const rows = rowsOf(command);
  const names = command.registeredArguments.length === 0 ? 'Option' : 'Argument or option';
  const header = [`| ${names} | Description | Default |`, '|---|---|---|'];
  const table = rows.length === 0 ? '' : `\n${[...header, ...rows].join('\n')}\n`;
  const old = /\n\| .* \| Description \| Default \|\n(?:\|.*\n)+/;
  return old.test(section) ? section.replace(old, () => table) : section + table;
};

test('docs/cli.md has a section for every command, and no others', () => {
  const headings = [...MANUAL.matchAll(/^## (norikv .*)$/gm)].map(([, heading]) => heading);
  expect(headings).toEqual(commands.map(([name]) => name));
});

test('the tables of docs/cli.md are those that `npm run docs` writes', async () => {
  const byHeading = new Map([['Global options', program], ...commands]);
  const sections = MANUAL.split('\n## ').map((section) => {
    const command = byHeading.get(section.slice(0, section.indexOf('\n')));
    return command === undefined ? section : withTable(section, command);
  });
  await expect(sections.join('\n## ')).toMatchFileSnapshot(FILE);
});
