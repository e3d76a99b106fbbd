// The rules for the flags of all commands. Commander alone accepts an empty value, keeps only the last value of a
// repeated flag, and accepts the global flags for every command.
import type { Command, Option } from 'commander';
import { flagOf, SETTINGS } from '../config/settings.js';
import { usageFailure } from './failure.js';

/** For these, an empty value is meaningful, or the command's own validation decides. */
const MAY_BE_EMPTY: ReadonlySet<string | undefined> = new Set([
  '--value',
  '--start',
  '--after',
  '--end',
  '--cursor',
  '--zones',
  ...SETTINGS.filter(({ refusesEmpty }) => !refusesEmpty).map(flagOf),
]);

const EMPTY_ADVICE: Readonly<Record<string, string>> = {
  '--read': 'for all keys, use --read-all',
  '--write': 'for all keys, use --write-all',
};

const emptyAdvice = (command: Command, flag: string): string =>
  flag === '--prefix' && command.options.some(({ long }) => long === '--all')
    ? 'for all keys, use --all'
    : (EMPTY_ADVICE[flag] ?? 'give a value, or omit the flag');

/** The help of a list option shows a placeholder such as `<ID,...>`. */
const isList = ({ flags }: Option): boolean => flags.endsWith(',...>');

const isFlagOf = (command: Command | null, text: string): boolean =>
  command !== null &&
  (command.options.some(({ long }) => long === text.split('=')[0]) || isFlagOf(command.parent, text));

/**
 * 1. An empty value fails, because it usually comes from an unset variable. So does another flag of the command,
 *    unless it follows an equals sign.
 * 2. A repeated list flag adds to the list. A flag whose help says "repeatable" has a parser that does so.
 * 3. Any other flag fails if it is repeated with a different value, or given with its negation.
 */
export const addFlagRules = (command: Command): void => {
  const given = new Map<string, unknown>();
  for (const option of command.options) {
    const flag = option.long!;
    const name = option.attributeName();
    command.on(`option:${option.name()}`, (text: string | null | undefined) => {
      if (text === '' && !MAY_BE_EMPTY.has(flag)) throw usageFailure(`${flag} is empty; ${emptyAdvice(command, flag)}`);
      if (text && isFlagOf(command, text) && !process.argv.includes(`${flag}=${text}`)) {
        throw usageFailure(
          `${flag} has no value, because another flag follows it; if that is its value, use ${flag}=VALUE`,
        );
      }
      const earlier = given.get(name);
      let value = text ?? !option.negate;
      if (isList(option) && option.parseArg === undefined) {
        if (earlier !== undefined) value = `${earlier},${text}`;
        command.setOptionValueWithSource(name, value, 'cli');
      } else if (earlier !== undefined && earlier !== value && !isList(option)) {
        if (!option.description.includes('repeatable'))
          throw usageFailure(`${flag} is given twice, with different values; give it once`);
      }
      given.set(name, value);
    });
  }
};

/** For a command that chooses its cluster or directory by other means, so that these flags would mislead. */
export const withoutConnection = (command: Command): Command =>
  command.hook('preAction', (_, action) => {
    const words = action.parent?.parent ? `${action.parent.name()} ${action.name()}` : action.name();
    for (const [name, flag] of Object.entries({ endpoints: '--endpoints', tokenFile: '--token-file' })) {
      if (command.getOptionValueSourceWithGlobals(name) === 'cli')
        throw usageFailure(`${flag} has no effect on \`norikv ${words}\`; remove it`);
    }
  });
