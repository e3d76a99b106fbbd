// Prepares each SDK's release as the workflow Publish does, installs it from the result, and runs the manual's first
// example. Needs the registries for third-party packages.
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { NodeProcess } from '../../packages/norikv-server/test/node-process.js';
import { commandRunner } from '../support/command-runner.js';
import { IS_CI, skipping } from '../support/prerequisites.js';
import { readText, root } from '../support/workspace.js';

const run = commandRunner();
const { version } = JSON.parse(readText('package.json'));
const GITHUB = { GITHUB_SERVER_URL: 'https://git.example', GITHUB_REPOSITORY: 'owner/name' };
const FRUIT = /^apple\nfruit:1 apple\nfruit:2 pear\n/;

describe.skipIf(skipping(!IS_CI, 'set CI=true (needs PyPI, Maven Central and the Go proxy)'))(
  'a released SDK',
  { timeout: 600_000 },
  () => {
    let scratch: string;
    let node: NodeProcess;

    beforeAll(async () => {
      scratch = mkdtempSync(join(tmpdir(), 'norikv-sdks-'));
      node = await NodeProcess.start(join(scratch, 'data'), []);
    });

    afterAll(async () => {
      await node?.stop();
      rmSync(scratch, { recursive: true, force: true });
    });

    const release = (sdk, to, env = {}) =>
      run('sh', ['scripts/release/sdks.sh', sdk, to], { cwd: root, env: { ...process.env, ...GITHUB, ...env } });

    /** A project that has only the first example of the SDK's page. */
    const projectOf = (sdk, file) => {
      const [, example] = new RegExp(`\`\`\`${sdk}\n(.*?)\`\`\``, 's').exec(readText(`docs/sdks/${sdk}.md`));
      const cwd = join(scratch, sdk);
      mkdirSync(cwd);
      writeFileSync(join(cwd, file), example.replace('127.0.0.1:7447', node.rpc));
      return cwd;
    };

    test('for Python has a wheel and its sources, with links', async () => {
      const dist = join(scratch, 'dist');
      await release('python', dist);
      const wheel = `norikv-${version}-py3-none-any.whl`;
      expect(readdirSync(dist).sort()).toEqual([wheel, `norikv-${version}.tar.gz`]);
      const cwd = projectOf('python', 'example.py');
      await run('python3', ['-m', 'venv', '.venv'], { cwd });
      await run('.venv/bin/pip', ['install', '--no-compile', join(dist, wheel)], { cwd });
      expect((await run('.venv/bin/python', ['example.py'], { cwd })).stdout).toMatch(FRUIT);
      const { stdout } = await run('.venv/bin/pip', ['show', '--verbose', 'norikv'], { cwd });
      expect(stdout).toMatch(/License-Expression: MIT.*Source, https:\/\/git.example\/owner\/name/s);
    });

    test('for Java has signed jars of its classes, sources and Javadoc', async () => {
      const gpg = (...args) => run('gpg', ['--homedir', scratch, '--batch', '--passphrase', '', ...args]);
      const repository = join(scratch, 'maven');
      const folder = join(repository, 'io/github/norikv/norikv-client', version);
      try {
        await gpg('--quick-generate-key', 'Rehearsal', 'ed25519', 'sign');
        await release('java', repository, { MAVEN_GPG_KEY: (await gpg('--armor', '--export-secret-keys')).stdout });
        for (const ending of ['.pom', '.jar', '-sources.jar', '-javadoc.jar']) {
          const name = `norikv-client-${version}${ending}`;
          expect(readdirSync(folder)).toEqual(expect.arrayContaining([`${name}.md5`, `${name}.sha1`]));
          await gpg('--verify', join(folder, `${name}.asc`), join(folder, name));
        }
      } finally {
        await run('gpgconf', ['--homedir', scratch, '--kill', 'all']);
      }

      const pom = readFileSync(join(folder, `norikv-client-${version}.pom`), 'utf8');
      expect(pom).toMatch(/<url>https:.*<developers>.*<scm>.*<licenses>/);
      const cwd = projectOf('java', 'Example.java');
      const [dependency] = /<dependency>.*?<\/dependency>/s.exec(readText('docs/sdks/java.md'));
      writeFileSync(
        join(cwd, 'pom.xml'),
        `<project><modelVersion>4.0.0</modelVersion><groupId>a</groupId><artifactId>a</artifactId><version>1</version>
        <repositories><repository><id>release</id><url>file://${repository}</url></repository></repositories>
        <dependencies>${dependency}</dependencies></project>`,
      );
      // The user's local repository is only read.
      const local = [`-Dmaven.repo.local=${cwd}/local`, `-Dmaven.repo.local.tail=${homedir()}/.m2/repository`];
      const goal = ['dependency:3.11.0:copy-dependencies', '-DoutputDirectory=lib'];
      await run('mvn', ['-B', '-q', ...local, ...goal], { cwd });
      expect((await run('java', ['-cp', 'lib/*', 'Example.java'], { cwd })).stdout).toMatch(FRUIT);
    });

    test('for Go is fetched by its tag', async () => {
      const remote = join(scratch, 'remote.git');
      await run('git', ['clone', '--quiet', '--bare', root, remote]);
      await release('go', remote);
      const cwd = projectOf('go', 'main.go');
      const module = /^module (.*)/.exec(readText('clients/go/go.mod'))[1];
      const address = module.replace('/clients/go', '');
      const env = {
        ...process.env,
        ...{ GOPRIVATE: address, GOMODCACHE: join(scratch, 'modules'), GOFLAGS: '-modcacherw -mod=mod' },
        ...{ GIT_CONFIG_COUNT: '1', GIT_CONFIG_KEY_0: `url.file://${remote}.insteadOf` },
        ...{ GIT_CONFIG_VALUE_0: `https://${address}`, GIT_ALLOW_PROTOCOL: 'file' },
      };
      await run('go', ['mod', 'init', 'example'], { cwd, env });
      await run('go', ['get', `${module}@v${version}`], { cwd, env });
      expect((await run('go', ['run', '.'], { cwd, env })).stdout).toMatch(FRUIT);
    });
  },
);
