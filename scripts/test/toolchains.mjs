// Probes the toolchains of the SDKs, for the static checks and for the tests.
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';

const GO_MIN = /^go (\d+\.\d+)/m.exec(readFileSync(new URL('../../clients/go/go.mod', import.meta.url), 'utf8'))[1];

/**
 * What a command prints, or undefined if it is missing or fails.
 * @param {string} line
 * @returns {string | undefined}
 */
function outputOf(line) {
  const [command, ...args] = line.split(' ');
  const { status, stdout, stderr } = spawnSync(command, args, { encoding: 'utf8', timeout: 60_000 });
  return status === 0 ? stdout + stderr : undefined;
}

/**
 * Whether a command prints a version of at least `min` after `label`.
 * @param {string} line
 * @param {string} label
 * @param {string} min
 * @returns {boolean}
 */
function hasVersion(line, label, min) {
  const found = new RegExp(`${label}(\\d+(?:\\.\\d+)*)`).exec(outputOf(line) ?? '')?.[1];
  return found !== undefined && found.localeCompare(min, 'en', { numeric: true }) >= 0;
}

/**
 * @typedef {object} Toolchain
 * @property {() => boolean} isUsable whether every tool is installed, runs and is new enough; probes on the first call
 * @property {string} remedy
 */

/** @type {(remedy: string, probe: () => boolean) => Toolchain} */
const toolchain = (remedy, probe) => {
  let isUsable;
  return { remedy, isUsable: () => (isUsable ??= probe()) };
};

/** @type {Record<'go' | 'python' | 'java' | 'shell', Toolchain>} */
export const TOOLCHAINS = {
  go: toolchain(
    `install Go ${GO_MIN} or later`,
    () => hasVersion('go version', 'version go', GO_MIN) && outputOf('gofmt') !== undefined,
  ),
  python: toolchain(
    'install Python 3.15 or later with pip',
    () =>
      hasVersion('python3 --version', 'Python ', '3.15') &&
      outputOf('python3 -m pip --version') !== undefined &&
      outputOf('python3 -m venv --help') !== undefined,
  ),
  java: toolchain(
    'install JDK 25 or later and Maven 3.10 or later',
    () =>
      hasVersion('javac -version', 'javac ', '25') &&
      hasVersion('java -version', 'version "', '25') &&
      hasVersion('mvn -B --version', 'Apache Maven ', '3.10'),
  ),
  shell: toolchain('install ShellCheck', () => outputOf('shellcheck --version') !== undefined),
};
