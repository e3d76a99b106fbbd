// norikv completion SHELL: a script that is generated from the program's commands, so that a key press starts no process.
import { Argument, Command, type Option } from 'commander';
import { flagOf, SETTINGS } from '../config/settings.js';
import { CONSISTENCIES } from '../domain/kv/read.js';
import { OUTPUT_FORMATS, writeOut } from './output.js';

/** What may follow a command, such as `norikv user`. */
interface Level {
  readonly name: string;
  /** Its subcommands, and the choices of its arguments. */
  readonly words: readonly string[];
  readonly takesFiles: boolean;
  readonly options: readonly Option[];
}

const CHOICES: ReadonlyMap<string | undefined, readonly string[]> = new Map([
  ['--output', OUTPUT_FORMATS],
  ['--consistency', CONSISTENCIES],
  ...SETTINGS.flatMap((each) => (each.kind.type === 'choice' ? [[flagOf(each), each.kind.choices] as const] : [])),
] as [string, readonly string[]][]);

const choicesOf = ({ long }: Option): string => CHOICES.get(long)?.join(' ') ?? '';
const takesFile = ({ flags }: Option): boolean => /<(FILE|DIR|DEST)>/.test(flags);

const levelsOf = (command: Command, name: string, root: Command): Level[] => {
  const { commands, registeredArguments: operands } = command;
  const own = {
    name,
    words: [...commands.map((child) => child.name()), ...operands.flatMap(({ argChoices }) => argChoices ?? [])],
    takesFiles: operands.some(({ argChoices }) => argChoices === undefined),
    options: [...new Set([...command.createHelp().visibleOptions(command), ...root.options])],
  };
  return [own, ...commands.flatMap((child) => levelsOf(child, `${name} ${child.name()}`, root))];
};

const namesOf = (levels: readonly Level[]): string[] => levels.map(({ name }) => `'${name}'`);
const spellingsOf = (options: readonly Option[]): string[] =>
  options.flatMap(({ long, short }) => [long, short].filter((each) => each !== undefined));

/**
 * For bash and zsh. From the words before the cursor and the current one, it sets `offered`, and `files` if the shell
 * should offer those when nothing else matches. bash makes the `=` of `--output=json` a word of its own.
 */
const selection = (levels: readonly Level[], before: string, current: string): string => {
  const variables = levels.map(({ name, words, options }) => {
    const flags = options.flatMap(({ long }) => long ?? []);
    const valued = spellingsOf(options.filter(({ required }) => required));
    return `      '${name}') offered='${words.join(' ')}' flags='${flags.join(' ')}' valued='${valued.join(' ')}' ;;`;
  });
  const options = levels.flatMap((level) => level.options);
  const choices = new Set(
    options.filter(choicesOf).map((each) => `    ${spellingsOf([each]).join('|')}) offered='${choicesOf(each)}' ;;`),
  );
  return `\
  local name= word flag= offered flags valued= files=1
  for word in norikv ${before}; do
    if [ -n "$flag" ]; then [ "$word" = '=' ] || flag=; continue; fi
    case " $valued " in *" $word "*) flag=$word; continue ;; esac
    case "\${name:+$name }$word" in
${variables.join('\n')}
      *) continue ;;
    esac
    name="\${name:+$name }$word"
  done
  [ -z "$flag" ] || files=
  case $flag in
    '') case ${current} in -*) offered=$flags ;; esac ;;
    ${[...new Set(spellingsOf(options.filter(takesFile)))].join('|')}) offered= files=1 ;;
${[...choices].join('\n')}
    *) offered= ;;
  esac`;
};

/** What fish offers as the value of a flag. */
const fishValueOf = (option: Option): string => {
  if (!option.required) return '';
  return takesFile(option) ? ' -r -F' : ` -x -a '${choicesOf(option)}'`;
};

const fishLinesOf = ({ name, words, takesFiles, options }: Level): string[] => {
  const byValue = Map.groupBy(options, fishValueOf);
  const flagsOf = (each: readonly Option[]): string =>
    spellingsOf(each)
      .map((flag) => flag.replace(/^--/, ' -l ').replace(/^-/, ' -s '))
      .join('');
  return [
    ...Array.from(byValue, ([value, each]) => flagsOf(each) + value),
    `${takesFiles ? '' : ' -f'} -a '${words.join(' ')}'`,
  ].map((rest) => `complete -c norikv -n '__norikv_is ${name}'${rest}\n`);
};

const SCRIPTS: Readonly<Record<string, (levels: readonly Level[]) => string>> = {
  bash: (levels) => `_norikv() {
  local current=\${COMP_WORDS[COMP_CWORD]}
${selection(levels, `"\${COMP_WORDS[@]:1:COMP_CWORD-1}"`, '$current')}
  [ -n "$files" ] || [ -n "$offered" ] || compopt +o default
  COMPREPLY=($(compgen -W "$offered" -- "\${current#=}"))
}
complete -o default -F _norikv norikv
`,
  zsh: (levels) => `_norikv() {
  local -a before=("\${(@)words[2,CURRENT-1]}")
  if compset -P 1 '--*='; then before+=("\${IPREFIX%=}"); fi
${selection(levels, `"\${(@)before}"`, '$PREFIX')}
  compadd -- \${=offered} || { [ -n "$files" ] && _files; }
}
compdef _norikv norikv
`,
  fish: (levels) => `function __norikv_is
  set -l name norikv
  for word in (commandline -opc)[2..]
    contains -- "$name $word" ${namesOf(levels).join(' ')}; and set name "$name $word"
  end
  test "$name" = "$argv"
end
${levels.flatMap(fishLinesOf).join('')}`,
};

export const completionCommand = (): Command =>
  new Command('completion')
    .description('Print a script that completes commands and flags in a shell')
    .addArgument(new Argument('<shell>', 'bash, zsh or fish').choices(Object.keys(SCRIPTS)))
    .action((shell: string, _: unknown, command: Command) => {
      const root = command.parent!;
      return writeOut(SCRIPTS[shell]!(levelsOf(root, 'norikv', root)));
    });
