// The code that simulated nodes and clients run: this build, or that of the base release.
import { pathToFileURL } from 'node:url';
import { TcpTransport } from 'nori-raft/tcp-transport';
import { Dispatcher } from '../../../../norikv-client/src/dispatcher.js';
import { NoriClient } from '../../../../norikv-client/src/index.js';
import { resolveOptions } from '../../../../norikv-client/src/options.js';
import { Readiness } from '../../../src/adapters/requests/readiness.js';
import { ClientPort } from '../../../src/adapters/rpc/client-port.js';
import { RequestMetrics } from '../../../src/adapters/telemetry/request-metrics.js';
import { NodeError } from '../../../src/domain/node-error.js';
import { startNodeOn } from '../../../src/node.js';
import { createAccess } from '../../../src/wiring/access.js';
import { recordAppliesOf } from './applied-log.js';
import { useClock } from './virtual-time.js';

const current = {
  startNodeOn,
  ClientPort,
  Readiness,
  RequestMetrics,
  createAccess,
  TcpTransport,
  Dispatcher,
  NoriClient,
  resolveOptions,
  useClock,
};

/** The released build has none of the simulation's patches. */
export const BUILDS: { current: typeof current; released?: typeof current } = { current };

// The released build has a class of its own, which the oracles must accept too.
Object.defineProperty(NodeError, Symbol.hasInstance, {
  value(error: Error | undefined): boolean {
    return this === NodeError ? error?.name === 'NodeError' : Function.prototype[Symbol.hasInstance].call(this, error);
  },
});

/** @param file from `buildReleasedNode` */
export const loadReleased = async (file: string): Promise<void> => {
  if (BUILDS.released !== undefined) return;
  const url = pathToFileURL(file);
  const modules = [await import(url.href), await import(new URL('simulated-client.js', url).href)];
  // Compiling WebAssembly takes real time, in which a run's virtual time would go on.
  for (const { loadKeyHasher } of modules) await loadKeyHasher();
  const released = Object.assign({}, ...modules);
  recordAppliesOf(released.GroupStateMachine);
  BUILDS.released = released;
};
