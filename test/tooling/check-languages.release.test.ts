// The linters of scripts/check/languages.mjs, on a repository of its own.
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
// @ts-expect-error a script without declarations
import { languageSteps } from '../../scripts/check/languages.mjs';
// @ts-expect-error a script without declarations
import { TOOLCHAINS } from '../../scripts/test/toolchains.mjs';
import { lacking, runs } from '../support/prerequisites.js';

interface Result {
  readonly code: number;
  readonly output: string;
}

const run = async (command: string, args: readonly string[], cwd: string): Promise<Result> => {
  const { status, stdout, stderr } = spawnSync(command, args, { cwd, encoding: 'utf8' });
  return { code: status ?? 1, output: stdout + stderr };
};

const LANGUAGES = [
  {
    id: 'go',
    step: 'Go files',
    // In the package of the exempt file, and outside any module.
    paths: ['bench/src/go/generator/added.go', 'tools/added.go'],
    exempt: 'bench/src/go/generator/main.go',
    clean: 'package main\n',
    faulty: 'package main\n\nfunc init() {\n  a := 1\n  a = a\n}\n',
    findings: ['gofmt would change', 'self-assignment'],
  },
  {
    id: 'python',
    step: 'Python files',
    paths: ['examples/python/added.py'],
    exempt: 'examples/python/read_database.py',
    clean: 'print("clean")\n',
    faulty: 'import os\n',
    findings: ['imported but unused'],
  },
  {
    id: 'java',
    step: 'Java files',
    paths: ['clients/java/test/Added.java'],
    exempt: 'bench/src/sdks/Load.java',
    clean: 'class Added {}\n',
    faulty: 'import java.util.List;\n\nclass Added {}\n',
    findings: ['UnusedImports'],
  },
  {
    id: 'shell',
    step: 'shell files',
    paths: ['scripts/added.sh', 'bin/without-extension'],
    clean: '#!/bin/sh\necho "$1"\n',
    faulty: '#!/bin/sh\necho $1\n',
    findings: ['SC2086'],
  },
];

const lacksGit = lacking(runs('git', '--version'), 'install git');

for (const { id, step, paths, exempt, clean, faulty, findings } of LANGUAGES) {
  const isSkipped = lacksGit || lacking(TOOLCHAINS[id].isUsable(), TOOLCHAINS[id].remedy);

  test.skipIf(isSkipped)(`${step}: findings are reported, except in exempt and ignored files`, async () => {
    const root = mkdtempSync(join(tmpdir(), 'nori-languages-'));
    onTestFinished(() => rmSync(root, { recursive: true, force: true }));
    const write = (path: string, text: string): void => {
      mkdirSync(dirname(join(root, path)), { recursive: true });
      writeFileSync(join(root, path), text);
    };
    const steps = () => new Map<string, () => Promise<Result>>(languageSteps({ root, run }));
    execFileSync('git', ['init', '--quiet'], { cwd: root });
    write('.gitignore', '/ignored/\n');
    write('bench/src/go/go.mod', 'module bench\n\ngo 1.26.0\n');
    for (const path of [exempt ?? [], `ignored/${paths[0]}`].flat()) write(path, faulty);
    expect(steps().has(step)).toBe(false);

    for (const path of paths) write(path, clean);
    const passed = await steps().get(step)!();
    expect(passed.code, passed.output).toBe(0);

    // The first file is tracked, and any other is not.
    execFileSync('git', ['add', paths[0]!], { cwd: root });
    for (const path of paths) write(path, faulty);
    const { code, output } = await steps().get(step)!();
    expect(code).not.toBe(0);
    for (const text of [...paths, ...findings]) expect(output).toContain(text);
    if (exempt !== undefined) expect(output).not.toContain(`${basename(exempt)}:`);
  });
}
