// The kubectl commands of docs/operations/kubernetes.md, carried out on a LocalKubernetes. Any other command fails.
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { expandTemplate } from './json-path.js';
import type { LocalKubernetes } from './local-kubernetes.js';
import { type Kind, matches, parseObjects, readKustomization, readObjects } from './objects.js';

export interface KubectlResult {
  readonly code: number | null;
  readonly text: string;
  readonly errors: string;
}

const KINDS: Readonly<Record<string, Kind>> = {
  configmap: 'ConfigMap',
  cronjob: 'CronJob',
  job: 'Job',
  pvc: 'PersistentVolumeClaim',
  statefulset: 'StatefulSet',
};
const [TEXT, LIST, SWITCH] = [{ type: 'string' }, { type: 'string', multiple: true }, { type: 'boolean' }] as const;
const OPTIONS = {
  ...{
    'from-file': LIST,
    'from-literal': LIST,
    current: SWITCH,
    minify: SWITCH,
    stdin: SWITCH,
    'ignore-not-found': SWITCH,
  },
  ...{ cascade: TEXT, 'dry-run': TEXT, filename: TEXT, for: TEXT, from: TEXT, kustomize: TEXT, namespace: TEXT },
  ...{ output: TEXT, patch: TEXT, raw: TEXT, replicas: TEXT, selector: TEXT, timeout: TEXT, wait: TEXT },
};

const pairsOf = (texts: readonly string[]) => Object.fromEntries(texts.map((text) => text.split(/=(.*)/s, 2)));

/** The entries for `--from-file [KEY=]PATH`, where the path may be a directory. */
const filesOf = (cwd: string, source: string): [string, string][] => {
  const [path, key = basename(path!)] = source.split('=').reverse() as [string, string?];
  if (!statSync(resolve(cwd, path)).isDirectory()) return [[key, readFileSync(resolve(cwd, path), 'utf8')]];
  return readdirSync(join(cwd, path)).flatMap((name) => filesOf(cwd, join(path, name)));
};

/** The objects of a kind, with the states that the controllers would report. */
const objectsOf = async (cluster: LocalKubernetes, kind: string) => {
  if (kind === 'pod') {
    // A pod's place in the history serves as its UID.
    return [...cluster.pods].sort().map(([name, pod]) => ({
      metadata: { name, uid: cluster.history.indexOf(pod), labels: pod.options.labels },
      status: { conditions: [{ type: 'Ready', status: pod.isReady ? 'True' : 'False' }] },
    }));
  }
  const withStatus = async ({ metadata, spec }) => {
    const ended = await Promise.race([cluster.jobs.get(metadata.name), undefined]);
    const conditions = ended && [{ type: ended.code === 0 ? 'Complete' : 'Failed', status: 'True' }];
    return { metadata: { labels: spec.template.metadata?.labels, ...metadata }, status: { conditions } };
  };
  return kind === 'job' ? Promise.all(cluster.all('Job').map(withStatus)) : cluster.all(KINDS[kind]);
};

export const kubectl = async (cluster: LocalKubernetes, args: string[], input: string): Promise<KubectlResult> => {
  const { values, positionals } = parseArgs({ args, options: OPTIONS, allowPositionals: true });
  const [verb, ...rest] = positionals;
  if (verb === 'exec') return cluster.pods.get(rest[0]!)!.exec(rest.slice(1), input);
  const words = rest.flatMap((word) => word.split('/'));
  const name = words.at(-1)!;
  const ok = { code: 0, text: '', errors: '' };
  const print = (object) => ({ ...ok, text: expandTemplate(object, values.output!.replace('jsonpath=', '')) });
  if (verb === 'get') {
    const [kind, wanted] = words;
    const items = (await objectsOf(cluster, kind)).filter(({ metadata }) =>
      wanted === undefined
        ? matches(pairsOf(values.selector?.split(',') ?? []), metadata.labels)
        : metadata.name === wanted,
    );
    if (wanted === undefined) return print({ items });
    if (items.length > 0) return print(items[0]);
    return values['ignore-not-found'] ? ok : { ...ok, code: 1, errors: `${kind} ${wanted} not found\n` };
  }
  switch (`${verb} ${words[0] ?? ''}`.trim()) {
    case 'create namespace':
    case 'config set-context':
      if ((values.namespace ?? name) !== cluster.namespace) throw new Error('The kustomization has another namespace.');
      break;
    case 'config view':
      return print({ contexts: [{ context: { namespace: cluster.namespace } }] });
    case 'create configmap':
    case 'create secret': {
      const files = Object.fromEntries((values['from-file'] ?? []).flatMap((source) => filesOf(cluster.dir, source)));
      const data = { ...files, ...pairsOf(values['from-literal'] ?? []) };
      const object = { kind: KINDS[words[0]] ?? 'Secret', metadata: { name }, spec: undefined, data };
      if (values['dry-run'] !== undefined) return { ...ok, text: JSON.stringify(object) };
      await cluster.apply([object]);
      break;
    }
    case 'replace':
      await cluster.apply([JSON.parse(input)]);
      break;
    case 'apply': {
      if (values.filename === '-') {
        await cluster.apply(parseObjects(input));
        break;
      }
      const objects =
        values.kustomize === undefined
          ? readObjects(join(cluster.dir, values.filename!))
          : readKustomization(join(cluster.dir, values.kustomize, 'kustomization.yaml')).objects;
      if (values['dry-run'] !== undefined) return print({ items: objects });
      await cluster.apply(objects);
      break;
    }
    case 'scale statefulset': {
      const set = cluster.get('StatefulSet', name);
      await cluster.apply([{ ...set, spec: { ...set.spec, replicas: Number(values.replicas) } }]);
      break;
    }
    case 'logs job':
      return { ...ok, text: (await cluster.jobs.get(name)!).log };
    case 'patch cronjob': {
      const job = cluster.get('CronJob', name);
      await cluster.apply([{ ...job, spec: { ...job.spec, ...JSON.parse(values.patch!).spec } }]);
      break;
    }
    // An eviction. It ignores the disruption budget, so that the script's own checks must keep the quorum.
    case 'create':
      void cluster.deletePods([/pods\/(.*)\/eviction$/.exec(values.raw!)![1]!]);
      break;
    case 'wait pod':
    case 'wait statefulset':
      await cluster.untilReady();
      break;
    case 'create job': {
      const { spec } = cluster.get('CronJob', basename(values.from!)).spec.jobTemplate;
      await cluster.apply([{ kind: 'Job', metadata: { name }, spec }]);
      break;
    }
    case 'wait job': {
      const { code, log } = await cluster.jobs.get(name)!;
      return { ...ok, code, errors: log };
    }
    case 'delete pod':
      await cluster.deletePods([name]);
      break;
    default: {
      const kind = KINDS[words[0]!];
      if (verb !== 'delete' || kind === undefined) throw new Error('The stand-in for kubectl lacks this command.');
      const { selector } = values;
      const selected = cluster
        .all(kind)
        .filter(({ metadata }) => selector && matches(pairsOf(selector.split(',')), metadata.labels));
      for (const each of [...words.slice(1), ...selected.map(({ metadata }) => metadata.name)]) {
        const exists = cluster.all(kind).some(({ metadata }) => metadata.name === each);
        if (exists || !values['ignore-not-found']) await cluster.delete(kind, each);
      }
    }
  }
  return ok;
};
