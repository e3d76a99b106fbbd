// Enumerates all commands and flags, so that a new one is covered without a change here.
import { afterEach, expect, test, vi } from 'vitest';
import { loadStartConfig } from '../../src/cli/node-options.js';
import { buildProgram } from '../../src/cli/program.js';
import { sessionOptions } from '../../src/cli/session.js';
import { SETTINGS } from '../../src/config/settings.js';

afterEach(() => vi.unstubAllEnvs());

const pathsOf = (command, path = []) => [
  path,
  ...command.commands.flatMap((child) => pathsOf(child, [...path, child.name()])),
];
const find = (path, program = buildProgram()) =>
  path.reduce((parent, name) => parent.commands.find((child) => child.name() === name), program);
const COMMANDS = pathsOf(buildProgram()).map((path) => [path.join(' '), path]);

const parse = (words) => buildProgram().parseAsync(words, { from: 'user' });
const flagsAfter = (path, ...words) => {
  const command = find(path);
  command.parseOptions(words);
  return command.opts();
};

/** A read's bound, a value, and the ways to say "none" that select no keys. The settings have their own test. */
const MAY_BE_EMPTY = [
  ...['scan', 'export'].flatMap((name) => ['start', 'after', 'end'].map((flag) => `${name} --${flag}`)),
  'watch --cursor',
  'lock --value',
  'leaders --zones',
];
const isSetting = (flag) => SETTINGS.some(({ key, refusesEmpty }) => `--${key}` === flag && !refusesEmpty);
/** Valid for every flag that has a parser. */
const [A, B] = ['aaaaaaaaaaaa', 'bbbbbbbbbbbb'];

test.each(COMMANDS)(
  '`norikv %s` refuses unknown flags and empty values, and loses no repeated flag',
  async (name, path) => {
    const { options } = find(path);
    const mandatory = options.filter((option) => option.mandatory).flatMap(({ long }) => [long, A]);
    await expect(parse([...path, ...mandatory, '--unheard-of'])).rejects.toThrow('unknown option');
    for (const option of options.filter(({ required }) => required)) {
      const flag = option.long;
      if (!MAY_BE_EMPTY.includes(`${name} ${flag}`) && !isSetting(flag)) {
        expect(() => flagsAfter(path, flag, ''), flag).toThrow(flag);
      }
      const twice = () => String(flagsAfter(path, flag, A, flag, B)[option.attributeName()]);
      if (/,\.\.\.>$/.test(option.flags) || /repeatable/.test(option.description))
        expect(twice(), flag).toBe(`${A},${B}`);
      else expect(twice, flag).toThrow('given twice');
    }
  },
);

test('a flag may be repeated with the same value, but not with its negation', () => {
  expect(flagsAfter(['put'], '--ttl', '1s', '--ttl=1s').ttl).toBe('1s');
  expect(() => flagsAfter(['lock'], '--wait', '1s', '--no-wait')).toThrow('given twice');
  expect(() => flagsAfter(['start'], '--insecure=false', '--insecure')).toThrow('given twice');
});

test.each([
  ['export --temp-dir a', 'require --from'],
  ['export --unencrypted', 'require --from'],
  ['history key --from a --interval 1m', 'mutually exclusive'],
  ['recover a --cancel', '--cancel takes no'],
  ['recover --cancel --lost a', '--cancel takes no'],
  ['restore a --check-data-key', 'needs --members'],
  ['restore a --endpoints a', 'has no effect'],
  ['restore a --token-file a', 'has no effect'],
  ...['verify a', 'history --from a', 'backup list a', 'backup prune a', 'cert show a', 'config print', 'key list a']
    .concat('key new a', 'key add a')
    .map((line) => [`${line} --endpoints a`, 'has no effect']),
  ['status --cluster --safe-to-stop a', 'cannot be used with'],
  ['key drop a b --force --backups a', 'cannot be used with'],
  ['key list a --encryption-key-file b', 'either a file'],
])('`norikv %s` is refused, because it would ignore a flag', (line, message) =>
  expect(parse(line.split(' '))).rejects.toThrow(message),
);

test.each(['NORIKV_ENDPOINTS', 'NORIKV_CERTS_DIR', 'NORIKV_TOKEN', 'NORIKV_TOKEN_FILE'])(
  'an empty %s is refused',
  async (name) => {
    vi.stubEnv(name, '');
    const program = buildProgram();
    find(['status'], program).action((_, command) => sessionOptions(command).credentials());
    await expect(program.parseAsync(['status'], { from: 'user' })).rejects.toThrow(`${name}: the variable is empty`);
  },
);

test.each(['NORIKV_TOKEN', 'NORIKV_TOKEN_FILE'])('%s is refused for a node that is open by default', async (name) => {
  vi.stubEnv(name, 'a');
  await expect(parse(['config', 'check'])).rejects.toThrow(`${name} does not protect a node`);
  await expect(loadStartConfig({ insecure: true })).rejects.toThrow(`${name} does not protect a node`);
  for (const flags of [{ tls: 'off' }, { auth: 'off' }, { certsDir: 'a', tls: 'allow' }]) await loadStartConfig(flags);
});

test('a command refuses a misspelt variable', async () => {
  vi.stubEnv('NORIKV_ENDPOINT', 'a');
  await expect(parse(['config', 'print'])).rejects.toThrow('did you mean NORIKV_ENDPOINTS');
  await expect(parse(['key', 'list', 'a'])).rejects.toThrow('did you mean NORIKV_ENDPOINTS');
});

test("an application's NORIKV_URL stops only a command that would connect to the default endpoint", async () => {
  vi.stubEnv('NORIKV_URL', 'a');
  const connect = (...flags) => {
    const program = buildProgram();
    find(['status'], program).action((_, command) => sessionOptions(command).credentials());
    return program.parseAsync(['status', ...flags], { from: 'user' });
  };
  await expect(connect()).rejects.toThrow('NORIKV_URL does not select the cluster');
  await connect('--endpoints', '127.0.0.1:7447');
  vi.stubEnv('NORIKV_ENDPOINTS', '127.0.0.1:7447');
  await connect();
});

test('a flag of the command is no value, unless it follows an equals sign', () => {
  expect(() => flagsAfter(['delete'], '--prefix', '--dry-run')).toThrow('--prefix has no value');
  expect(flagsAfter(['lock'], '--value', '--verbose --port=80')).toMatchObject({ value: '--verbose --port=80' });
  vi.spyOn(process, 'argv', 'get').mockReturnValueOnce(['--prefix=--dry-run']);
  expect(flagsAfter(['delete'], '--prefix=--dry-run')).toMatchObject({ prefix: '--dry-run' });
});

test.each([
  [['put', 'k', 'v', '--ttl', '1M'], '--ttl'],
  [['config', 'check', '--encryption-key-once'], 'needs an encryption key'],
])('%j is refused before anything is sent', async (words, message) => {
  await expect(parse(words)).rejects.toThrow(message);
});
