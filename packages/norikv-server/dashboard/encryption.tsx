// Encryption at rest: a node's bytes under each key, and whether the cluster still needs its old keys.
import { Fragment } from 'preact';
import { describeOldKey, mergeOldKeys } from '../src/core/health/old-keys.js';
import { type EncryptionStatus, NO_KEY } from '../src/ports/encryption.js';
import { bytes } from './format.js';
import type { Model } from './model.js';

export const EncryptionRows = ({ status: { currentKeyId, keys } }: { readonly status: EncryptionStatus }) => (
  <>
    <dt>Encryption at rest</dt>
    <dd>{currentKeyId === NO_KEY ? 'off' : 'on'}</dd>
    {keys.map(({ keyId, bytes: size }) => (
      <Fragment key={keyId}>
        <dt title={keyId}>
          {keyId === NO_KEY ? 'In plaintext' : `${keyId === currentKeyId ? 'Current' : 'Old'} key ${keyId.slice(0, 8)}`}
        </dt>
        <dd>{bytes(size)}</dd>
      </Fragment>
    ))}
  </>
);

export const OldKeys = ({
  model: {
    report: { nodes },
    isLive,
  },
}: {
  readonly model: Model;
}) => {
  const oldKeys = nodes.flatMap(({ report }) => report?.encryption?.oldKeys ?? []);
  const silent = nodes.flatMap(({ nodeId, report }) => (isLive && report?.encryption !== undefined ? [] : nodeId));
  return (
    <>
      {mergeOldKeys(oldKeys, silent).map((key) => (
        <p class="card" key={key.keyId}>
          {describeOldKey(key)}
        </p>
      ))}
    </>
  );
};
