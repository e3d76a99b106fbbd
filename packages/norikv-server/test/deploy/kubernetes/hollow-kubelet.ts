// Stands in for the kubelets of a real control plane: it reports the states of scheduled pods, and runs nothing.
import { once } from 'node:events';
import { request } from 'node:https';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';

export interface ApiServer {
  readonly url: string;
  readonly ca: string;
  readonly token: string;
}

interface ApiPod {
  readonly metadata: { readonly name: string; readonly deletionTimestamp?: string };
  readonly spec: { readonly nodeName?: string; readonly restartPolicy: string };
  readonly status: { readonly phase: string };
}

export class HollowKubelet {
  /** The names of the StatefulSet's pods, in the order in which they started. */
  readonly started: string[] = [];
  /** Whether new pods stay unready. */
  isBroken = false;
  failingJob: string | undefined;
  readonly #api: ApiServer;
  readonly #running: Promise<void>;
  #isClosed = false;

  constructor(api: ApiServer) {
    this.#api = api;
    this.#running = this.#run();
  }

  async report(pod: string, phase: string, isReady: boolean): Promise<void> {
    const conditions = [{ type: 'Ready', status: isReady ? 'True' : 'False' }];
    await this.#call('PATCH', `/${pod}/status`, { status: { phase, conditions } });
  }

  close(): Promise<void> {
    this.#isClosed = true;
    return this.#running;
  }

  async #run(): Promise<void> {
    while (!this.#isClosed) {
      for (const pod of ((await this.#call('GET', '')) as { items: ApiPod[] }).items) await this.#sync(pod);
      await sleep(300);
    }
  }

  async #sync({ metadata: { name, deletionTimestamp }, spec, status }: ApiPod): Promise<void> {
    if (deletionTimestamp !== undefined) return void (await this.#call('DELETE', `/${name}?gracePeriodSeconds=0`));
    if (spec.nodeName === undefined || status.phase !== 'Pending') return;
    if (spec.restartPolicy === 'Never')
      return this.report(name, name.startsWith(`${this.failingJob}-`) ? 'Failed' : 'Succeeded', false);
    this.started.push(name);
    await this.report(name, 'Running', !this.isBroken);
  }

  async #call(method: string, path: string, body?: object): Promise<unknown> {
    const { url, ca, token } = this.#api;
    const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/merge-patch+json' };
    const sent = request(`${url}/api/v1/namespaces/norikv/pods${path}`, { method, ca, headers });
    return json((await once(sent.end(JSON.stringify(body)), 'response'))[0]);
  }
}
