// The Kubernetes objects of deploy/kubernetes, with the fields that the tests interpret.
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { parse, parseAllDocuments } from 'yaml';

export type Strings = Readonly<Record<string, string>>;

export interface Reference {
  readonly name: string;
  readonly optional?: boolean;
  readonly items?: readonly { readonly key: string; readonly path: string }[];
}

export interface Probe {
  readonly httpGet: { readonly path: string; readonly port: string };
  readonly timeoutSeconds: number;
}

export interface ContainerSpec {
  readonly command?: readonly string[];
  readonly lifecycle?: { readonly preStop: { readonly exec: { readonly command: readonly string[] } } };
  readonly args: readonly string[];
  readonly envFrom: readonly { readonly configMapRef?: Reference; readonly secretRef?: Reference }[];
  readonly env?: readonly {
    readonly name: string;
    readonly value?: string;
    readonly valueFrom?: { readonly fieldRef: { readonly fieldPath: string } };
  }[];
  readonly ports?: readonly { readonly name: string; readonly containerPort: number }[];
  readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string }[];
  readonly startupProbe?: Probe;
  readonly livenessProbe?: Probe;
  readonly readinessProbe?: Probe;
}

export interface Volume {
  readonly name: string;
  readonly persistentVolumeClaim?: { readonly claimName: string };
  readonly secret?: { readonly secretName: string; readonly defaultMode: number };
  readonly projected?: { readonly sources: readonly { readonly secret: Reference }[]; readonly defaultMode: number };
}

export interface PodTemplate {
  readonly metadata?: { readonly labels: Strings };
  readonly spec: { readonly containers: readonly [ContainerSpec]; readonly volumes: readonly Volume[] };
}

interface Specs {
  readonly ConfigMap: undefined;
  readonly Secret: undefined;
  readonly PersistentVolumeClaim: unknown;
  readonly Service: {
    readonly selector: Strings;
    readonly clusterIP?: string;
    readonly publishNotReadyAddresses?: true;
  };
  readonly PodDisruptionBudget: { readonly selector: { readonly matchLabels: Strings } };
  readonly Job: { readonly template: PodTemplate };
  readonly CronJob: { readonly suspend?: boolean; readonly jobTemplate: { readonly spec: Specs['Job'] } };
  readonly StatefulSet: {
    readonly serviceName: string;
    readonly replicas: number;
    readonly updateStrategy?: { readonly type: string };
    readonly podManagementPolicy?: string;
    readonly template: PodTemplate;
    readonly volumeClaimTemplates: readonly { readonly metadata: { readonly name: string } }[];
  };
}

export type Kind = keyof Specs;

export type KubernetesObject<K extends Kind = Kind> = {
  [Each in K]: {
    readonly kind: Each;
    readonly metadata: { readonly name: string; readonly labels?: Strings };
    readonly spec: Specs[Each];
    /** Of a Secret too, as text. */
    readonly data?: Strings;
  };
}[K];

export const parseObjects = (text: string): KubernetesObject[] =>
  parseAllDocuments(text).map((document) => document.toJS() as KubernetesObject);

export const readObjects = (path: string): KubernetesObject[] => parseObjects(readFileSync(path, 'utf8'));

export const readKustomization = (path: string): { namespace: string; objects: KubernetesObject[] } => {
  const { namespace, resources } = parse(readFileSync(path, 'utf8')) as { namespace: string; resources: string[] };
  const objects = resources.flatMap((name) =>
    readObjects(join(dirname(path), name)).map((object) => {
      const annotations = { 'config.kubernetes.io/origin': `path: ${name}\n` };
      return { ...object, metadata: { ...object.metadata, namespace, annotations } };
    }),
  );
  return { namespace, objects };
};

export const matches = (selector: Strings, labels: Strings = {}): boolean =>
  Object.entries(selector).every(([name, value]) => labels[name] === value);
