/** `INVALID_CONFIG`: an unknown setting or an invalid value. */
export type ConfigErrorCode = 'INVALID_CONFIG';

/** The YAML file of another program can have thousands of unknown settings. */
const LISTED_MAX = 20;

/**
 * An invalid configuration. Each of `problems` names a setting, its source and the allowed values. The message joins
 * the first of them into one line.
 */
export class ConfigError extends Error {
  override readonly name = 'ConfigError';

  constructor(
    readonly code: ConfigErrorCode,
    readonly problems: readonly string[],
  ) {
    const more = problems.length > LISTED_MAX ? `; and ${problems.length - LISTED_MAX} more` : '';
    super(problems.slice(0, LISTED_MAX).join('; ') + more);
  }
}
