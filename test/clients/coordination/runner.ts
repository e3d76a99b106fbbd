// Runs the cases for transactions, watches and locks on one node.
import { NodeProcess } from '../../../packages/norikv-server/test/node-process.js';
import { root } from '../../support/workspace.js';
import type { TestedClient } from '../clients.js';
import { Driver, type DriverClient } from '../driver.js';
import { SCENARIO_TIMEOUT_MS } from '../scenarios/scenario.js';
import { Session } from '../session.js';
import type { CoordinationCase } from './case.js';

/** Longer than a case may take, so an error that waits for the deadline fails it. */
const CALL_TIMEOUT_MS = 2 * SCENARIO_TIMEOUT_MS;

export class CaseRunner {
  readonly #address: string;
  readonly #foreignDir: string;
  /** The client that the cases of a driver share. */
  readonly #clients = new Map<Driver, Promise<DriverClient>>();
  /** The processes that cases have started. A case that times out must not leave a paused process. */
  readonly #started = new Set<Driver>();
  #foreignCursor: Promise<string> | undefined;
  #cases = 0;

  /** @param foreignDir a new directory for the node of another cluster */
  constructor(address: string, foreignDir: string) {
    this.#address = address;
    this.#foreignDir = foreignDir;
  }

  async run({ run }: CoordinationCase, sdk: TestedClient, driver: Driver): Promise<void> {
    const id = ++this.#cases;
    const [client, prefix] = [await this.#shared(driver), `{case ${id}}`];
    const clients: DriverClient[] = [];
    const drivers: Driver[] = [];
    try {
      await run({
        db: new Session(client, prefix),
        untagged: new Session(client, `case ${id} `),
        raw: new Session(client),
        connect: async (other = driver) => {
          const connected = await this.#connect(other);
          if (other === driver) clients.push(connected);
          return new Session(connected, prefix);
        },
        startDriver: () => {
          const started = new Driver(sdk.driver, root, []);
          this.#started.add(started);
          drivers.push(started);
          return started;
        },
        foreignCursor: () => (this.#foreignCursor ??= this.#watchForeignNode(driver)),
      });
    } finally {
      await Promise.all([...clients.map((each) => each.close()), ...drivers.map((each) => each.end())]);
    }
  }

  /** A session in each driver, all with the same new keys. */
  sessions(drivers: Iterable<Driver>): Promise<Session[]> {
    const prefix = `{case ${++this.#cases}}`;
    return Promise.all([...drivers].map(async (driver) => new Session(await this.#shared(driver), prefix)));
  }

  async close(): Promise<void> {
    await Promise.all([...this.#started].map((driver) => driver.end()));
    await Promise.all([...this.#clients.values()].map(async (client) => (await client).close()));
  }

  #shared(driver: Driver): Promise<DriverClient> {
    if (!this.#clients.has(driver)) this.#clients.set(driver, this.#connect(driver));
    return this.#clients.get(driver)!;
  }

  #connect(driver: Driver, address = this.#address): Promise<DriverClient> {
    return driver.connect({ endpoints: [address], timeoutMs: CALL_TIMEOUT_MS });
  }

  async #watchForeignNode(driver: Driver): Promise<string> {
    const node = await NodeProcess.start(this.#foreignDir);
    const client = await this.#connect(driver, node.rpc);
    try {
      return (await new Session(client).started({ keys: ['foreign'] })).cursor!;
    } finally {
      await client.close();
      await node.stop();
    }
  }
}
