// The defaults of `tls` and `auth`, and the rules between them and `certs-dir`.
import { ConfigError } from './config-error.js';
import type { AuthMode, TlsMode } from './node-config.js';

/** The effective `tls` and `auth` settings. */
export interface SecurityModes {
  readonly tls: TlsMode;
  readonly auth: AuthMode;
}

/**
 * Applies the defaults: `certs-dir` turns on `tls=require`, which turns on `auth=require`. A mode other than `off`
 * implies that there is a `certs-dir`.
 * @throws ConfigError if the settings contradict each other
 */
export const securityModesOf = (config: {
  readonly certsDir?: string | undefined;
  readonly tls?: TlsMode | undefined;
  readonly auth?: AuthMode | undefined;
}): SecurityModes => {
  const hasDir = Boolean(config.certsDir);
  const tls = config.tls ?? (hasDir ? 'require' : 'off');
  const auth = config.auth ?? (tls === 'require' ? 'require' : 'off');
  const problem = conflictOf(hasDir, { tls, auth });
  if (problem !== undefined) throw new ConfigError('INVALID_CONFIG', [problem]);
  return { tls, auth };
};

const conflictOf = (hasDir: boolean, { tls, auth }: SecurityModes): string | undefined => {
  const needsDir = 'needs --certs-dir; create the directory with `norikv cert init` and `norikv cert node`';
  if (!hasDir && tls !== 'off') return `tls: ${tls} ${needsDir}`;
  if (!hasDir && auth !== 'off') return `auth: ${auth} ${needsDir}`;
  if (auth === 'require' && tls !== 'require') {
    const meanwhile = tls === 'off' ? 'off' : 'permissive while clients move to TLS';
    return `auth: require would accept tokens in plaintext with tls=${tls}; set --tls require, or --auth ${meanwhile}`;
  }
  if (auth === 'permissive' && tls === 'off') {
    return 'auth: permissive needs TLS to protect tokens; set --tls to allow, prefer or require, or --auth off';
  }
  return undefined;
};
