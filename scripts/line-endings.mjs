// Converts CRLF to LF in the files that a shell, the kernel or systemd reads. .gitattributes does not reach a tree that
// was checked out before it, or that another tool has copied. The compilers accept either.
import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

for (const folder of ['bin', 'deploy', 'packages/norikv-server/bin', 'scripts']) {
  const dir = fileURLToPath(new URL(`../${folder}/`, import.meta.url));
  for (const name of readdirSync(dir, { recursive: true, encoding: 'utf8' })) {
    const path = dir + name;
    if (!/\.(js|sh|service|timer|sha256)$/.test(name) || !statSync(path).isFile()) continue;
    const text = readFileSync(path, 'utf8');
    if (text.includes('\r\n')) writeFileSync(path, text.replaceAll('\r\n', '\n'));
  }
}
