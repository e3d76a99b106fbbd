import { readText } from './workspace.js';

type Example = { install: string; program: string; bundled: string; output: string };

/** The example below a heading of the README. `bundled` imports from `norikv`, as the table of packages says. */
export const readmeExample = (heading: string): Example => {
  const readme = readText('README.md');
  const section = readme.split(/^## /m).find((each) => each.startsWith(`${heading}\n`));
  const [, install, program] = /```sh\n(.*?)```.*?```ts\n(.*?)```/s.exec(section);
  const [, name] = /from '(.*)'/.exec(program);
  const [, subpath = name] = new RegExp(`^\\| \`(\\S+)\` \\| \\[${name}\\]`, 'm').exec(readme) ?? [];
  const [, output] = /console\.log.* \/\/ (.*\n)/.exec(program);
  return { install, program, bundled: program.replace(name, subpath), output };
};
