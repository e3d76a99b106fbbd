// Checks admission (docs/rules.md, 24) on every process of a run, by its counters and by its HTTP/2 streams.

import type { ServerHttp2Stream } from 'node:http2';
import { LIMITS } from 'norikv-protocol';
import type { Http2Link } from '../../../../src/adapters/net/client-links.js';
import { WINDOW_BYTES_MAX } from '../../../../src/adapters/rpc/stream-windows.js';
import type { Account } from '../../../../src/core/admission/account.js';
import type { Admission } from '../../../../src/core/admission/admission.js';
import { operationsOf } from '../../../../src/core/admission/admitted-reads.js';
import { LIGHT } from '../../../../src/domain/memory-limits.js';
import type { SimulatedNode } from '../../cluster/simulated-node.js';
import type { Simulation } from '../../runner/simulation.js';

const SAMPLE_MS = 10;
/** Above every result of the workload. */
const RESULT_BYTES_MAX = 128 * 1024;
/** How long the work of a client that has timed out or left may go on. */
const RELEASE_MS = 30_000;

interface Watched {
  readonly admission: Admission;
  readonly streams: Map<Account, ServerHttp2Stream>;
}

export class AdmissionOracle {
  /** The hosts that do not read. A node may disconnect only these. */
  readonly stalledHosts = new Set<string | undefined>();
  readonly #sim: Simulation;
  readonly #watched = new Map<SimulatedNode, Watched>();

  /** Create it before the nodes start. */
  constructor(sim: Simulation) {
    this.#sim = sim;
    sim.forEveryNode((node) => {
      node.onAdmission = (admission) => this.#watch(node, admission);
    });
    const sample = (): void => {
      for (const [node, watched] of this.#watched) if (node.isUp) this.#checkBounds(node, watched);
      sim.clock.setTimer(SAMPLE_MS, sample);
    };
    sample();
  }

  /** Call while the clients are idle but still connected, because closing an account would hide its leaks. */
  checkReleased(): Promise<void> {
    return this.#sim.eventually(RELEASE_MS, () => {
      for (const [{ nodeId, isUp }, { admission }] of this.#watched) {
        if (!isUp) continue;
        for (const [name, { used, waiting }] of Object.entries(admission.budgets)) {
          if (used !== 0 || waiting.size > 0)
            return `Idle ${nodeId} has ${used} of ${name} in use; ${waiting.size} wait`;
        }
      }
      return undefined;
    });
  }

  #watch(node: SimulatedNode, admission: Admission): void {
    const streams: Watched['streams'] = new Map();
    this.#watched.set(node, { admission, streams });
    const open = admission.open.bind(admission);
    admission.open = (kind, link) => {
      const disconnect = link.disconnect.bind(link);
      link.disconnect = (scope) => {
        if (this.stalledHosts.has(link.address)) this.#sim.count('stalled client disconnected');
        else this.#sim.fail(new Error(`${node.nodeId} has disconnected ${link.address}, which was reading`));
        disconnect(scope);
      };
      const account = open(kind, link);
      const { stream } = link as Http2Link;
      streams.set(
        account,
        stream.once('close', () => streams.delete(account)),
      );
      return account;
    };
  }

  #checkBounds({ nodeId }: SimulatedNode, { admission, streams }: Watched): void {
    const check = (what: string, amount: number, bound: number): void => {
      if (amount > bound) throw new Error(`${nodeId} has ${amount} ${what}, and the bound is ${bound}`);
    };
    const { budgets } = admission;
    // One claim may exceed the ceiling, and each account its light amount.
    const lightBytes = streams.size * LIGHT.bytes;
    for (const name of ['requests', 'responses', 'forwarded'] as const) {
      check(
        `bytes of ${name} reserved`,
        budgets[name].used,
        budgets[name].ceiling + LIMITS.scanPageBytesMax + lightBytes,
      );
    }
    // A pipeline's row is admitted as one operation, and weighed once it is decoded. So each light account may take one
    // step of a range delete, which is the heaviest row. The budget of responses bounds how many of those run.
    const { scans, rangeDeletes } = this.#sim.profile.has;
    const claim = scans || rangeDeletes ? operationsOf({ deleteRange: { step: new Uint8Array(0) } }) : 0;
    const claims = Math.max(1, [...streams.keys()].filter(({ operations }) => operations.held >= claim).length);
    const excess = claims * claim + (streams.size + 1) * LIGHT.operations;
    for (const name of ['operations', 'waiters'] as const) {
      check(name, budgets[name].used, budgets[name].ceiling + excess);
    }
    for (const name of ['requests', 'operations', 'responses'] as const) {
      if (budgets[name].waiting.size > 0) this.#sim.count(`waited for ${name}`);
    }
    let unsentBytes = 0;
    let unreadBytes = 0;
    for (const [account, { writableLength, readableLength, closed }] of streams) {
      if (closed || account.isClosed) continue;
      check(`unsent bytes for ${account.link!.address}`, writableLength, account.responses.held + LIGHT.bytes);
      unsentBytes += writableLength;
      unreadBytes += readableLength;
    }
    check('unsent bytes in its streams', unsentBytes, budgets.responses.ceiling + RESULT_BYTES_MAX + lightBytes);
    check('unread bytes in its streams', unreadBytes, admission.limits.windowBytes + WINDOW_BYTES_MAX);
  }
}
