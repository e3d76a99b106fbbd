// Vitest writes its report when it ends, so an interrupted step of an hour would have to start again. This reporter
// records each file as it passes, and `scripts/test/test.mjs SUITE --failed` resumes the step without those files. It
// also records each failure at once, in `failures.txt`.
import { appendFileSync, existsSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { inspect } from 'node:util';
import type { Reporter, TestModule } from 'vitest/node';

const recordIn = (reports: string): string => join(reports, 'passed.txt');

/** The files that have passed in the step with this folder of reports, relative to the repository root. */
export const passedFiles = (reports: string): string[] =>
  existsSync(recordIn(reports)) ? readFileSync(recordIn(reports), 'utf8').split('\n').slice(0, -1) : [];

export const progressReporter = (reports: string): Reporter => {
  const started = new Map<string, number>();
  const errorsOf = ({ project }: TestModule): number => project.vitest.state.getUnhandledErrors().length;
  return {
    onInit: () => void mkdirSync(reports, { recursive: true }),
    onTestCaseResult: (test) => {
      for (const { message, stack, diff = '', cause } of test.result().errors ?? []) {
        const lines = [
          `${test.module.relativeModuleId}: ${test.fullName}`,
          message,
          stack,
          diff,
          cause && inspect(cause),
        ];
        appendFileSync(join(reports, 'failures.txt'), `${lines.join('\n')}\n`);
      }
    },
    onTestModuleQueued: (file) => void started.set(file.id, errorsOf(file)),
    onTestModuleEnd: (file) => {
      // Only the final report shows an unhandled error, so a file that may have caused one must run again.
      if (file.state() !== 'passed' || errorsOf(file) > (started.get(file.id) ?? 0)) return;
      appendFileSync(recordIn(reports), `${file.relativeModuleId}\n`);
    },
  };
};
