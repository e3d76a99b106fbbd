// Publishes each package whose version a registry lacks, after `npm run build`. See docs/release.md.
//
//   node scripts/release/publish.mjs REGISTRY_URL
//
// Changesets never publishes the root of a workspace, which is `norikv`. So it runs in a temporary workspace that has
// all packages as members. The registry has no default, because changesets ignores the one in .npmrc.
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PACKAGES, root } from './packages.mjs';
import { stage } from './stage.mjs';

/** @type {(problem: string) => never} */
function refuse(problem) {
  console.error(`norikv: nothing was published. ${problem}`);
  process.exit(1);
}

const [registry = '', ...rest] = process.argv.slice(2);
if (!/^https?:\/\//.test(registry) || !URL.canParse(registry) || rest.length > 0) {
  refuse('Usage: node scripts/release/publish.mjs REGISTRY_URL');
}
const { version } = PACKAGES.get('norikv').manifest;
for (const [name, { folder, manifest }] of PACKAGES) {
  if (manifest.version !== version)
    refuse(`${name} and norikv differ in version. Run node scripts/release/version.mjs.`);
  if (!existsSync(join(root, folder, manifest.types))) refuse('Run npm run build first.');
}

const { GITHUB_SERVER_URL: host, GITHUB_REPOSITORY: path, GITHUB_SHA: commit } = process.env;
const repository = host && path && commit ? { url: `${host}/${path}`, commit } : undefined;
const cwd = mkdtempSync(join(tmpdir(), 'norikv-publish-'));
process.on('exit', () => rmSync(cwd, { recursive: true, force: true }));
for (const name of PACKAGES.keys()) stage(name, join(cwd, 'packages', name), { target: 'registry', repository });
writeFileSync(
  join(cwd, 'package.json'),
  JSON.stringify({ name: 'release', private: true, workspaces: ['packages/*'] }),
);
// Without a lock file, changesets finds no member, and succeeds without publishing.
writeFileSync(join(cwd, 'package-lock.json'), '{}');
// The repository's own configuration names private packages, which this workspace lacks.
mkdirSync(join(cwd, '.changeset'));
writeFileSync(join(cwd, '.changeset/config.json'), JSON.stringify({ access: 'public' }));

const changeset = [join(root, 'node_modules/@changesets/cli/bin.js'), 'publish', '--no-git-tag'];
// npm reads the variable in either case.
const env = { ...process.env, npm_config_registry: registry, NPM_CONFIG_REGISTRY: registry };
process.exitCode = spawnSync(process.execPath, changeset, { cwd, env, stdio: 'inherit' }).status ?? 1;
