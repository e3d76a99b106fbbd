// The certificates of `norikv cluster --secure`, and the lines that tell the user how to connect.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expiryOf, initCaDirectory, writeNodeDirectory } from '../adapters/pki/ca-directory.js';
import { DAY_MS, RENEW_DAYS } from '../adapters/pki/certificates.js';
import { quoted } from './output.js';
import { setVariable, unsetVariable } from './shell-syntax.js';

/** Creates what `dir` lacks, and renews the certificates that are about to expire. */
export const prepareCertificates = async (dir: string, nodeIds: readonly string[]): Promise<void> => {
  if (!existsSync(join(dir, 'ca.crt'))) await initCaDirectory(dir);
  for (const id of nodeIds) {
    const expiresMs = (await expiryOf(join(dir, id))) ?? 0;
    if (expiresMs < Date.now() + RENEW_DAYS * DAY_MS) await writeNodeDirectory(dir, id);
  }
};

/** @param dir an absolute path */
export const connectionHelp = (dir: string, endpoints: string, httpAddress: string): string => {
  const tokenFile = join(dir, 'root.token');
  const unset = process.env.NORIKV_TOKEN === undefined ? '' : `${unsetVariable('NORIKV_TOKEN')}\n`;
  return `
To use the cluster, paste this into ${process.platform === 'win32' ? 'PowerShell' : 'another shell'}:
${unset}${setVariable('NORIKV_ENDPOINTS', endpoints)}
${setVariable('NORIKV_CERTS_DIR', dir, quoted)}
${setVariable('NORIKV_TOKEN_FILE', tokenFile, quoted)}

Dashboard: https://${httpAddress}/
Accept the browser's certificate warning, and log in with the token that this prints: cat ${quoted(tokenFile)}

`;
};
