import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { Worker } from 'node:worker_threads';
import { TestClusterError } from './test-cluster-error.js';

type Script = 'test-node' | 'test-certificates';

/** Replaces the process's options, because the hooks and loaders of a test runner only slow a thread down. */
const THREAD_OPTIONS: readonly string[] = [];

/**
 * A thread's script is beside this module in a build, and in dist/ when this module runs from source.
 * @throws TestClusterError `NODE_FAILED` if it is in neither place, as in an application's bundle
 */
export const findThreadScript = (script: Script): string => {
  // A CommonJS bundle has no `import.meta.url`, and other bundles may invent one.
  const moduleUrl: string | undefined = import.meta.url;
  const places = moduleUrl?.startsWith('file:') ? [`./${script}.cjs`, `../../dist/${script}.cjs`] : [];
  const urls = places.map((place) => new URL(/* turbopackIgnore: true */ /* webpackIgnore: true */ place, moduleUrl));
  const path = urls.map((url) => fileURLToPath(url)).find(existsSync);
  if (path !== undefined) return path;
  throw new TestClusterError(
    'NODE_FAILED',
    `Cannot find the thread script ${script}.cjs next to ${moduleUrl ?? 'a module without import.meta.url'}. ` +
      'Unlike openStore, a test cluster cannot be bundled: mark the package as external, and ship it in node_modules. ' +
      "With Next.js, set serverExternalPackages: ['norikv']; with esbuild, pass --external:norikv. " +
      'In a checkout, build the package.',
  );
};

/** For `new Worker` with a computed path, Next.js would bundle every file of the package, and its build would fail. */
export const startThread = (script: Script, name: string, workerData: unknown): Worker =>
  Reflect.construct(Worker, [findThreadScript(script), { name, workerData, execArgv: THREAD_OPTIONS }]);
