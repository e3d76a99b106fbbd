// norikv completion SHELL: a script that is generated from the program's commands, so that a key press starts no process.
import { Argument, Command } from 'commander';
import { writeOut } from './output.js';

/** What may follow a command, such as `norikv user`. */
interface Level {
  readonly name: string;
  readonly commands: readonly string[];
  readonly flags: readonly string[];
}

const levelsOf = (command: Command, name: string, root: Command): Level[] => {
  const options = [...command.createHelp().visibleOptions(command), ...root.options];
  const flags = [...new Set(options.flatMap(({ long }) => long ?? []))];
  const own = { name, commands: command.commands.map((child) => child.name()), flags };
  return [own, ...command.commands.flatMap((child) => levelsOf(child, `${name} ${child.name()}`, root))];
};

const namesOf = (levels: readonly Level[]): string[] => levels.map(({ name }) => `'${name}'`);

/** For bash and zsh. It sets `offered`, from the words before the cursor and the current one. */
const selection = (levels: readonly Level[], before: string, current: string): string => `\
  local name=norikv word offered flags
  for word in ${before}; do
    case "$name $word" in ${namesOf(levels).join('|')}) name="$name $word" ;; esac
  done
  case $name in
${levels.map(({ name, commands, flags }) => `    '${name}') offered='${commands.join(' ')}' flags='${flags.join(' ')}' ;;`).join('\n')}
  esac
  case ${current} in -*) offered=$flags ;; esac`;

const SCRIPTS: Readonly<Record<string, (levels: readonly Level[]) => string>> = {
  bash: (levels) => `_norikv() {
${selection(levels, `"\${COMP_WORDS[@]:1:COMP_CWORD-1}"`, `\${COMP_WORDS[COMP_CWORD]}`)}
  COMPREPLY=($(compgen -W "$offered" -- "\${COMP_WORDS[COMP_CWORD]}"))
}
complete -o default -F _norikv norikv
`,
  zsh: (levels) => `_norikv() {
${selection(levels, `"\${(@)words[2,CURRENT-1]}"`, '$PREFIX')}
  compadd -- \${=offered} || _files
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
${levels
  .map(({ name, commands, flags }) => {
    const subcommands = commands.length > 0 ? ` -f -a '${commands.join(' ')}'` : '';
    const complete = `complete -c norikv -n '__norikv_is ${name}'`;
    return `${complete}${flags.map((flag) => ` -l ${flag.slice(2)}`).join('')}\n${subcommands && `${complete}${subcommands}\n`}`;
  })
  .join('')}`,
};

export const completionCommand = (): Command =>
  new Command('completion')
    .description('Print a script that completes commands and flags in a shell')
    .addArgument(new Argument('<shell>', 'bash, zsh or fish').choices(Object.keys(SCRIPTS)))
    .action((shell: string, _: unknown, command: Command) => {
      const root = command.parent!;
      return writeOut(SCRIPTS[shell]!(levelsOf(root, 'norikv', root)));
    });
