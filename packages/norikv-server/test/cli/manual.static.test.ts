// Generates the tables of docs/cli.md from the program's commands. `npm run docs` writes them.
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import type { Command, Option } from 'commander';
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

const row = (name: string, description: string): string =>
  `| ${name.replaceAll('|', '\\|')} | ${description.replaceAll('<', '\\<')} |`;

const optionsOf = (command: Command): Option[] => {
  const takesSettings = command.options.some(({ long }) => long === '--node-id');
  return command.options.filter(({ long, hidden }) => !hidden && !(takesSettings && SETTING_FLAGS.has(long!)));
};

const optionRow = ({ flags, description, defaultValue }: Option): string =>
  row(`\`${flags}\``, defaultValue === undefined ? description : `${description} (default: \`${defaultValue}\`)`);

/** The first command that has the same option, with the same description and default. */
const firstWith = (option: Option): string | undefined =>
  commands.find(([, command]) => optionsOf(command).map(optionRow).includes(optionRow(option)))?.[0];

/** Several options that an earlier command has too share one row, which links to that command. */
const rowsOf = (name: string, command: Command): string[] => {
  const options = optionsOf(command);
  const shared = [...new Set(options.map(firstWith))]
    .filter((first) => first !== undefined && first !== name)
    .map((first) => ({ first: first!, same: options.filter((option) => firstWith(option) === first) }))
    .filter(({ same }) => same.length > 1);
  return [
    ...command.registeredArguments.map((argument) =>
      row(argument.required ? `\`<${argument.name()}>\`` : `\`[${argument.name()}]\``, argument.description),
    ),
    ...options.filter((option) => !shared.some(({ same }) => same.includes(option))).map(optionRow),
    ...shared.map(({ first, same }) =>
      row(
        same.map(({ long }) => `\`${long}\``).join(', '),
        `as for [\`${first.replace('norikv ', '')}\`](#${first.replaceAll(' ', '-')})`,
      ),
    ),
  ];
};

/** Replaces the section's table of options, or appends one. */
const withTable = (section: string, name: string, command: Command): string => {
  const rows = rowsOf(name, command);
  const header = [row(command.registeredArguments.length === 0 ? 'Option' : 'Argument', 'Description'), '|---|---|'];
  const table = rows.length === 0 ? '' : `\n${[...header, ...rows].join('\n')}\n`;
  const old = /\n\| (?:Option|Argument) \| Description \|\n(?:\|.*\n)+/;
  return old.test(section) ? section.replace(old, () => table) : section + table;
};

test('docs/cli.md has a section for every command, and no others', () => {
  const headings = [...MANUAL.matchAll(/^## (norikv .*)$/gm)].map(([, heading]) => heading);
  expect(headings).toEqual(commands.map(([name]) => name));
});

test('the tables of docs/cli.md are those that `npm run docs` writes', async () => {
  const byHeading = new Map([['Global options', program], ...commands]);
  const sections = MANUAL.split('\n## ').map((section) => {
    const heading = section.slice(0, section.indexOf('\n'));
    const command = byHeading.get(heading);
    return command === undefined ? section : withTable(section, heading, command);
  });
  await expect(sections.join('\n## ')).toMatchFileSnapshot(FILE);
});
