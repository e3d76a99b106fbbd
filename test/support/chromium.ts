import { spawnSync } from 'node:child_process';
import { lacking, runs } from './prerequisites.js';

const CANDIDATES = [
  'chromium',
  'chromium-browser',
  'google-chrome',
  'google-chrome-stable',
  '/Applications/Google Chrome.app/Contents/MacOS/Google Chrome',
];

const resolve = (name: string): string =>
  spawnSync('sh', ['-c', 'command -v "$1"', 'sh', name], { encoding: 'utf8' }).stdout?.trim() ?? '';

/** A working Chromium or Chrome: the one that NORI_CHROMIUM names, or else the first of the usual names. */
export const chromiumPath: string | undefined = (process.env.NORI_CHROMIUM ? [process.env.NORI_CHROMIUM] : CANDIDATES)
  .map(resolve)
  .find((path) => path !== '' && runs(path, '--version'));

/** For `describe.skipIf`. */
export const lacksChromium = (): boolean =>
  lacking(chromiumPath !== undefined, 'install Chromium or Chrome, or set NORI_CHROMIUM to its path');
