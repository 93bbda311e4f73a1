// npm's `prepare` script. It is plain JavaScript because it must run before any dependency is installed.
import { spawnSync } from 'node:child_process';
import { copyFileSync, existsSync, lstatSync, mkdirSync, realpathSync, unlinkSync } from 'node:fs';
import { join, sep } from 'node:path';

const { env } = process;
const isGlobal = env.npm_config_global === 'true' || env.npm_config_location === 'global';
const isTemporaryClone = process.cwd().includes(`${sep}_cacache${sep}tmp${sep}git-clone`);

/** Runs npm on a folder, whatever flags the calling npm was given. Standard output is left to `npm pack`. */
function npm(folder, ...args) {
  const local = ['--global=false', '--location=project', '--dry-run=false', `--prefix=${folder}`];
  const { status } = spawnSync(process.execPath, [env.npm_execpath, ...args, ...local], { stdio: ['ignore', 2, 2] });
  if (status === 0) return;
  console.error(`Murmuration could not be built: "npm ${args.join(' ')}" failed.`);
  if (isTemporaryClone) {
    console.error('Clone the repository and run these two commands in the clone:');
    console.error('  npm install');
    console.error('  npm install --global --ignore-scripts .');
  }
  process.exit(status ?? 1);
}

/**
 * For a git URL, npm runs `npm install` in a temporary clone and passes `--global` on to it. That replaces the package's
 * global folder with a link to the clone, so the package would be unpacked into the clone and deleted with it.
 * The dependencies that npm has already unpacked into that folder are lost too.
 */
function restoreGlobalFolder() {
  const modules = process.platform === 'win32' ? 'node_modules' : join('lib', 'node_modules');
  const folder = join(env.npm_config_global_prefix, modules, env.npm_package_name);
  if (!existsSync(folder) || !lstatSync(folder).isSymbolicLink() || realpathSync(folder) !== process.cwd()) return;
  unlinkSync(folder);
  mkdirSync(folder);
  const manifests = ['package.json', 'package-lock.json', '.npmrc'];
  for (const file of manifests) copyFileSync(file, join(folder, file));
  npm(folder, 'ci', '--omit=dev', '--omit=peer', '--ignore-scripts', '--no-audit');
  for (const file of manifests) unlinkSync(join(folder, file));
}

// In a temporary clone this script runs twice: during that `npm install`, which sets this variable, and before packing.
if (isTemporaryClone && env._PACOTE_NO_PREPARE_ !== undefined) process.exit(0);
if (isTemporaryClone && isGlobal) restoreGlobalFolder();
if (!existsSync(join('node_modules', 'typescript'))) npm(process.cwd(), 'ci', '--include=dev', '--ignore-scripts', '--no-audit');
npm(process.cwd(), 'run', 'build');
