/** `INVALID_CONFIG`: an unknown setting or an invalid value. */
export type ConfigErrorCode = 'INVALID_CONFIG';

/**
 * An invalid configuration. Each of `problems` names a setting, its source and the allowed values. The message joins
 * them into one line.
 */
export class ConfigError extends Error {
  override readonly name = 'ConfigError';

  constructor(
    readonly code: ConfigErrorCode,
    readonly problems: readonly string[],
  ) {
    super(problems.join('; '));
  }
}
