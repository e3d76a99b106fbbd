// Runs commands as root on a machine, through the operator's `ssh` and the machine's `sudo`.
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { posix } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { CommandFailure } from '../failure.js';
import { ask } from './terminal.js';

const SSH_OPTIONS = ['-T', '-o', 'ConnectTimeout=15', '-o', 'ServerAliveInterval=15'];
const READY = 'norikv-ready\n';
const PROMPT = 'norikv-password';
/** The exit code of a session that did not get the lock. */
const BUSY = 75;
/** The exit code of ssh itself. */
const SSH_FAILED = 255;

/**
 * The lock belongs to the shell, which outlives a broken connection until its command has ended. Commands do not
 * inherit it, and do not read the requests that follow them. /run keeps the secrets off the disk.
 */
const SESSION = `exec 9< /etc/systemd/system || exit
flock --wait 5 9 || exit ${BUSY}
work=$(mktemp -d -p /run norikv.XXXXXX 2> /dev/null || mktemp -d) && cd "$work" || exit
trap 'cd /; rm -rf "$work"' EXIT
trap 'exit 1' HUP INT PIPE TERM
respond() {
  (set -e; [ ! -e steps.sh ] || . ./steps.sh; "$@") < /dev/null > out 2> err 9<&-
  echo "$? $(base64 < out | tr -d '\\n') $(base64 < err | tr -d '\\n')"
}
`;

const quote = (word: string): string => `'${word.replaceAll("'", "'\\''")}'`;

interface Connection {
  readonly child: ChildProcessWithoutNullStreams;
  /** Resolves with the exit code, and the end of stderr. */
  readonly ended: Promise<{ readonly code: number | null; readonly stderr: string }>;
}

/** `isUp`: the script has begun, and its output is next on stdout. */
const tryConnect = async (host: string, script: string, password?: string): Promise<Connection & { isUp: boolean }> => {
  const sudo = password === undefined ? 'sudo' : `sudo -S -p ${PROMPT}`;
  const child = spawn('ssh', [...SSH_OPTIONS, host, `${sudo} sh -c ${quote(`echo ${READY.trim()}; ${script}`)}`]);
  let stderr = '';
  let prompts = 0;
  child.stdin.on('error', () => {});
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    stderr = (stderr + text.replaceAll(PROMPT, '')).slice(-2000);
    if (!text.includes(PROMPT)) return;
    // A second prompt means that the password was wrong.
    if (prompts++ === 0) child.stdin.write(`${password}\n`);
    else child.stdin.end();
  });
  const ended: Connection['ended'] = new Promise((resolve) => {
    child.once('error', ({ message }) => resolve({ code: null, stderr: message }));
    child.once('close', (code) => resolve({ code, stderr: stderr.trim() }));
  });
  const begun = new Promise<boolean>((resolve) => {
    // The login shell may print something first.
    let seen = Buffer.alloc(0);
    const onData = (chunk: Buffer): void => {
      seen = Buffer.concat([seen, chunk]);
      const at = seen.indexOf(READY);
      if (at < 0) return;
      child.stdout.off('data', onData).pause();
      child.stdout.unshift(seen.subarray(at + READY.length));
      resolve(true);
    };
    child.stdout.on('data', onData);
  });
  return { child, ended, isUp: await Promise.race([begun, ended.then(() => false)]) };
};

/** Opens the connections of one command. It asks for a password of sudo only when the last one does not work. */
export class Ssh {
  #password: string | undefined;

  /** @throws CommandFailure */
  async connect(host: string, script: string): Promise<Connection> {
    let connection = await tryConnect(host, script, this.#password);
    for (let asked = 0; !connection.isUp; asked++) {
      const { code, stderr } = await connection.ended;
      const needsPassword = code !== SSH_FAILED && /^sudo/m.test(stderr) && /passw|askpass|-S\b/i.test(stderr);
      const password =
        needsPassword && asked < 3 ? await ask(`Password for sudo on ${host}: `, { isSecret: true }) : undefined;
      if (password === undefined) {
        const why = `ssh or sudo failed: ${stderr || `exit code ${code}`}`;
        throw new CommandFailure(code === SSH_FAILED ? 'UNAVAILABLE' : 'FAILED_PRECONDITION', why);
      }
      this.#password = password;
      connection = await tryConnect(host, script, password);
    }
    return connection;
  }

  /** Streams an archive of a directory by name, so a running backup's manifests are read before their objects. */
  async readDirectory(host: string, dir: string): Promise<{ tar: Readable; ended: Connection['ended'] }> {
    const { child, ended } = await this.connect(host, `exec tar -C ${quote(dir)} --sort=name -cf - .`);
    child.stdin.end();
    return { tar: child.stdout, ended };
  }
}

export interface Output {
  readonly stdout: string;
  readonly stderr: string;
}

/** One shell on a machine, in a temporary directory. It holds the machine's lock until it is closed. */
export class RootShell {
  readonly #connection: Connection;
  readonly #responses: AsyncIterator<string>;

  private constructor(connection: Connection) {
    this.#connection = connection;
    this.#responses = createInterface({ input: connection.child.stdout })[Symbol.asyncIterator]();
  }

  /** @throws CommandFailure */
  static async open(ssh: Ssh, host: string): Promise<RootShell> {
    const shell = new RootShell(await ssh.connect(host, 'exec sh -s norikv-session'));
    shell.#connection.child.stdin.write(SESSION);
    await shell.run('true');
    return shell;
  }

  /** Writes files for root alone, by their paths in the temporary directory. @throws CommandFailure */
  async put(files: Readonly<Record<string, string | Uint8Array>>): Promise<void> {
    for (const [path, content] of Object.entries(files)) {
      const text = Buffer.from(content)
        .toString('base64')
        .replace(/.{1,4096}/g, '$&\n');
      const write = `umask 077; mkdir -p ${quote(posix.dirname(path))} && base64 -d > ${quote(path)}`;
      this.#connection.child.stdin.write(`(${write}) << 'END.' || exit\n${text}END.\n`);
    }
    await this.run('true');
  }

  /** Runs a program, or one of the functions of deploy/node-steps.sh. One call at a time. @throws CommandFailure */
  async run(...words: readonly string[]): Promise<Output> {
    this.#connection.child.stdin.write(`respond ${words.map(quote).join(' ')}\n`);
    const { done, value } = await this.#responses.next();
    if (done) {
      const { code, stderr } = await this.#connection.ended;
      throw new CommandFailure(
        code === BUSY ? 'FAILED_PRECONDITION' : 'UNAVAILABLE',
        code === BUSY
          ? 'Another command is working on this machine, or the last step of an interrupted one is. Wait for it. If ' +
              'it hangs, end the process `sh -s norikv-session` there.'
          : `The connection has ended: ${stderr || `exit code ${code}`}`,
      );
    }
    const [status, ...streams] = value.split(' ');
    const [stdout = '', stderr = ''] = streams.map((text) => Buffer.from(text, 'base64').toString().trim());
    if (status === '0') return { stdout, stderr };
    throw new CommandFailure('FAILED_PRECONDITION', stderr || stdout || `${words[0]} ended with exit code ${status}.`);
  }

  async close(): Promise<void> {
    this.#connection.child.stdin.end();
    await this.#connection.ended;
  }
}
