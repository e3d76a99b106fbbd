// What a member tells the cluster about its build and its settings, and the text that carries it.
//
// The meta group must know each member's feature level, whether the member holds that level, and whether it encrypts.
// New fields in the member's record would not do: during a rolling upgrade, older releases apply the same commands and
// must store the same state. They do store the record's version text unchanged, so these facts are appended to it as
// semver build metadata:
//
//     0.9.0+keys.encrypted.held.from.16.supports.15.level.3
//
// That is release 0.9.0 with an encryption key. Its build has level 16, and it holds level 15. The oldest releases read
// only the final `level.N`, and refuse a node below the lowest such number among the members. They must decide as this
// release does, so N is at most `AUTOMATIC_LEVEL_MAX`, and each later part is written before those that they read.
//
// Only this file knows that syntax. Give the next such fact a field of its own, for example in the node's descriptor.
import { AUTOMATIC_LEVEL_MAX, FEATURE_LEVEL } from './features.js';

/** What a node with an encryption key source does with it. `plaintext` is an explicit choice. */
export type KeyUse = 'encrypted' | 'plaintext';

export interface NodeCapabilities {
  /** False for an initial member that has not registered yet. It has level 1, unless others register it. */
  readonly isKnown: boolean;
  /** The software version, such as `0.8.0`. */
  readonly version: string;
  /** The highest feature level that the node lets the cluster use. */
  readonly level: number;
  /** Whether `level` comes from the setting `hold-feature-level`. */
  readonly isHeld: boolean;
  /** The level of the node's build, whatever it holds. */
  readonly buildLevel: number;
  /** Undefined for a node without a key source, and for any node of a release up to 0.3.0. */
  readonly keyUse: KeyUse | undefined;
  /** Only for storing and comparing. Every member must store the text as it came, whichever release wrote it. */
  readonly encoded: string;
}

export interface CapabilitySettings {
  /** Default: that of this build. */
  readonly buildLevel?: number | undefined;
  /** The level that the node holds. Default: none. */
  readonly hold?: number | undefined;
  readonly keyUse?: KeyUse | undefined;
}

const SUFFIX =
  /[+.](?:keys\.(?<keyUse>encrypted|plaintext)\.)?(?:held\.from\.(?<heldFrom>\d+)\.)?(?:supports\.(?<supported>\d+)\.)?level\.(?<automatic>\d+)$/;

/** Accepts any text. One without the suffix is the version of a node of level 1. */
export const decodeCapabilities = (encoded: string): NodeCapabilities => {
  const suffix = SUFFIX.exec(encoded);
  const { keyUse, heldFrom, supported, automatic } = suffix?.groups ?? {};
  const version = encoded.slice(0, suffix?.index);
  const level = Number(supported ?? automatic ?? 1);
  return {
    isKnown: version !== '',
    version,
    level,
    isHeld: heldFrom !== undefined,
    buildLevel: Number(heldFrom ?? level),
    keyUse: keyUse as KeyUse | undefined,
    encoded,
  };
};

/** The capabilities that a node with this software version and these settings registers. */
export const capabilitiesOf = (
  version: string,
  { buildLevel = FEATURE_LEVEL, hold, keyUse }: CapabilitySettings = {},
): NodeCapabilities => {
  const level = Math.min(buildLevel, hold ?? buildLevel);
  const keys = keyUse === undefined ? '' : `keys.${keyUse}.`;
  const held = hold === undefined ? '' : `held.from.${buildLevel}.`;
  const levels = level > AUTOMATIC_LEVEL_MAX ? `supports.${level}.level.${AUTOMATIC_LEVEL_MAX}` : `level.${level}`;
  return decodeCapabilities(`${version}${version.includes('+') ? '.' : '+'}${keys}${held}${levels}`);
};

export const UNKNOWN_CAPABILITIES: NodeCapabilities = decodeCapabilities('');
