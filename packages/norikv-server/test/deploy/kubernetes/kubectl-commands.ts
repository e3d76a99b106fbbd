// The kubectl commands of docs/operations/kubernetes.md, carried out on a LocalKubernetes. Any other command fails.
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';
import { parseArgs } from 'node:util';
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
  ...{ 'from-file': LIST, 'from-literal': LIST, current: SWITCH, stdin: SWITCH, 'ignore-not-found': SWITCH },
  ...{ cascade: TEXT, 'dry-run': TEXT, filename: TEXT, for: TEXT, from: TEXT, kustomize: TEXT, namespace: TEXT },
  ...{ output: TEXT, patch: TEXT, raw: TEXT, replicas: TEXT, selector: TEXT, timeout: TEXT, wait: TEXT },
};

const pairsOf = (texts: readonly string[]) => Object.fromEntries(texts.map((text) => text.split('=')));

/** The entries for `--from-file [KEY=]PATH`, where the path may be a directory. */
const filesOf = (cwd: string, source: string): [string, string][] => {
  const [path, key = basename(path!)] = source.split('=').reverse() as [string, string?];
  if (!statSync(join(cwd, path)).isDirectory()) return [[key, readFileSync(join(cwd, path), 'utf8')]];
  return readdirSync(join(cwd, path)).flatMap((name) => filesOf(cwd, join(path, name)));
};

/** Expands the plain fields of a JSONPath template. */
const fieldsOf = (object: object, output: string): string =>
  output
    .replace(/^jsonpath=|\{(range .*?|end)\}/g, '')
    .replace(/\{\.(.*?)\}/g, (_, path: string) =>
      String(
        path
          .split('.')
          .reduce<unknown>((value, key) => (value as Record<string, unknown> | undefined)?.[key], object) ?? '',
      ),
    );

const conditionOf = async (cluster: LocalKubernetes, job: string): Promise<string> => {
  const ended = await Promise.race([cluster.jobs.get(job), undefined]);
  if (ended === undefined) return '';
  return ended.code === 0 ? 'SuccessCriteriaMet Complete' : 'FailureTarget Failed';
};

export const kubectl = async (cluster: LocalKubernetes, args: string[], input: string): Promise<KubectlResult> => {
  const { values, positionals } = parseArgs({ args, options: OPTIONS, allowPositionals: true });
  const [verb, ...rest] = positionals;
  if (verb === 'exec') return cluster.pods.get(rest[0]!)!.exec(rest.slice(1), input);
  const words = rest.flatMap((word) => word.split('/'));
  const name = words.at(-1)!;
  const ok = { code: 0, text: '', errors: '' };
  switch (`${verb} ${words[0] ?? ''}`.trim()) {
    case 'create namespace':
    case 'config set-context':
      if ((values.namespace ?? name) !== cluster.namespace) throw new Error('The kustomization has another namespace.');
      break;
    case 'create configmap':
      await cluster.apply([
        { kind: 'ConfigMap', metadata: { name }, spec: undefined, data: pairsOf(values['from-literal']!) },
      ]);
      break;
    case 'create secret': {
      const data = Object.fromEntries(values['from-file']!.flatMap((source) => filesOf(cluster.dir, source)));
      const secret = { kind: 'Secret', metadata: { name }, spec: undefined, data } as const;
      if (values['dry-run'] !== undefined) return { ...ok, text: JSON.stringify(secret) };
      await cluster.apply([secret]);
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
      if (values['dry-run'] !== undefined) {
        const { spec } = objects.find(({ kind }) => kind === 'StatefulSet')!;
        return { ...ok, text: fieldsOf({ spec, metadata: { namespace: cluster.namespace } }, values.output!) };
      }
      await cluster.apply(objects);
      break;
    }
    case 'scale statefulset': {
      const set = cluster.get('StatefulSet', name);
      await cluster.apply([{ ...set, spec: { ...set.spec, replicas: Number(values.replicas) } }]);
      break;
    }
    case 'get configmap':
    case 'get pvc':
    case 'get statefulset':
    case 'get cronjob':
      return { ...ok, text: fieldsOf(cluster.get(KINDS[words[0]!]!, name), values.output!) };
    case 'get pod': {
      // A pod's place in the history serves as its UID.
      const uidOf = (pod: string): string => String(cluster.history.indexOf(cluster.pods.get(pod)!));
      const lines = [...cluster.pods].map(
        ([pod, { isReady }]) => `${pod} ${uidOf(pod)} ${isReady ? 'True' : 'False'}\n`,
      );
      return { ...ok, text: values.selector === undefined ? uidOf(name) : lines.sort().join('') };
    }
    case 'get job': {
      if (values.selector === undefined) return { ...ok, text: await conditionOf(cluster, name) };
      const lines = cluster
        .all('Job')
        .filter(({ spec }) => matches(pairsOf(values.selector!.split(',')), spec.template.metadata?.labels))
        .map(async ({ metadata }) => `${metadata.name} ${await conditionOf(cluster, metadata.name)}\n`);
      return { ...ok, text: (await Promise.all(lines)).join('') };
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
