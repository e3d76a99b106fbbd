// Runs the unit tests of the SDKs that are not TypeScript packages.
import { test } from 'vitest';
import { lacking } from '../support/prerequisites.js';
import { CLIENTS, TASK_TIMEOUT_MS } from './clients.js';

for (const toolchain of new Set(CLIENTS.flatMap(({ toolchain }) => toolchain ?? []))) {
  test
    .skipIf(lacking(toolchain.isUsable(), toolchain.remedy))
    .concurrent(`the unit tests in ${toolchain.folder} pass`, { timeout: TASK_TIMEOUT_MS }, () => toolchain.test());
}
