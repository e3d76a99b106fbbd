// Writes commands for the user to paste: for a POSIX shell, or on Windows for PowerShell.

const isWindows = (): boolean => process.platform === 'win32';

/** PowerShell also takes typographic quotes for quotes. */
const powerShellString = (text: string): string => `'${text.replace(/['‘-‛]/g, '$&$&')}'`;

export const shellWord = (word: string): string => {
  if (!isWindows()) return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
  if (/^[\w+=:./\\-]+$/.test(word)) return word;
  // Double quotes also work in cmd.exe.
  return /["“-„$`]|\\$/.test(word) ? powerShellString(word) : `"${word}"`;
};

/** @param quote for a POSIX shell */
export const setVariable = (name: string, value: string, quote: (word: string) => string = shellWord): string =>
  isWindows() ? `$env:${name} = ${powerShellString(value)}` : `export ${name}=${quote(value)}`;

export const unsetVariable = (name: string): string => (isWindows() ? `$env:${name} = $null` : `unset ${name}`);

/** PowerShell cannot clear a variable for one command only. */
export const withoutVariable = (name: string, command: string): string =>
  isWindows() ? `${unsetVariable(name)}; ${command}` : `env -u ${name} ${command}`;
