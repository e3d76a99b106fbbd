// Finds options that ask for encryption under a wrong name. Most unknown options are ignored, because programs share
// one object between components. Ignoring one of these would mean plaintext.
//
// Like invariants.ts, this is no entry point. Each package's build inlines it.

// The patterns apply to names in lower case, without digits and separators.
/** The second branch is "encryption" with letters swapped or missing. */
const ENCRYPTION = /encrypt|^[ein][ceinoprty]{6,}[keys]{3}|^(enc|crypto?|cipher)key/;
const KEY =
  /^(aes|data|master|secret|(pre)?shared)?(keys?|kyes?|kesy|keyss|keyring)(file|path|command|hex|base)?$|^(secrets?|password|passphrase|psk)(file)?$/;
const CIPHER = /^(aes(gcm)?|ciphers?|crypto?|en[cr]{1,2}[iprty]{3,}(ion|ed)?)$/;
const NETWORK =
  /^(use|enable|require|with|peer|mutual|[dm])?(tls|tsl|ssl|https)|^(secure|security)|^(root|client|server|peer|node)?(cas?|(ca)?(certs?|crt|certificates?)|pfx|pem)(file|path|dir|pem)?$|^(gossip|swim|cluster|private|primary|auth|shared)(key|secret)|^(credentials|auth)$/;

/** What a component would leave in plaintext. Names such as `ssl` concern only traffic. */
export type Exposed = 'data' | 'traffic';

function asksForEncryption(name: string, value: unknown, exposed: Exposed): boolean {
  if (value === false) return false;
  const plain = name.toLowerCase().replace(/[^a-z]/g, '');
  if (ENCRYPTION.test(plain)) return true;
  // The other names have further meanings, so they count only with a value that could turn encryption on.
  if (value === undefined || value === null || typeof value === 'number') return false;
  if (KEY.test(plain)) return value !== true;
  return CIPHER.test(plain) || (exposed === 'traffic' && NETWORK.test(plain));
}

/**
 * Describes the first option that asks for encryption, other than `ownNames`. Call it when encryption is off. The
 * sentence has no full stop, and never shows a value.
 */
export function misnamedSecurityOption(
  options: object,
  exposed: Exposed,
  ownNames: readonly string[],
): string | undefined {
  for (const name in options) {
    if (ownNames.includes(name)) continue;
    if (!asksForEncryption(name, (options as Record<string, unknown>)[name], exposed)) continue;
    return `There is no option ${JSON.stringify(name)}, and ignoring it would leave the ${exposed} in plaintext`;
  }
  return undefined;
}
