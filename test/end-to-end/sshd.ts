import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Hosts } from '../../runner/local/hosts.ts';
import { until } from './built-murmur.ts';
import type { Workplace } from './workplace.ts';

const SSHD = '/usr/sbin/sshd';
export const hasSsh = existsSync(SSHD) && spawnSync('ssh', ['-V']).status === 0;
/** Where a host keeps its runs, from its home folder. */
export const RUNS = '.local/state/murmuration/runs';
export const LOGIN = 'sh -c "$SSH_ORIGINAL_COMMAND"';

export async function createSshKeys(workplace: Pick<Workplace, 'path'>): Promise<void> {
  await mkdir('/run/sshd', { recursive: true });
  for (const key of ['host', 'client'])
    spawnSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', workplace.path(key)]);
}

/** Returns the ssh command of the host `launcher`. */
export function sshCommand(workplace: Pick<Workplace, 'path'>, hosts: Hosts): string {
  const options = '-F /dev/null -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o LogLevel=ERROR';
  return `${hosts.on('launcher').join(' ')} ssh ${options} -i ${workplace.path('client')}`;
}

/** Starts an sshd whose logins print a banner without a final newline, and back up every model on the host. */
export async function startSshd(
  workplace: Pick<Workplace, 'path'>,
  hosts: Hosts,
  host: string,
  folder: string,
  login: string,
): Promise<void> {
  const home = join(folder, host);
  await mkdir(join(home, 'originals'), { recursive: true });
  await mkdir(join(home, 'tmp'), { recursive: true });
  const script = `export TMPDIR=${home}/tmp RUNS=${home}/${RUNS}
    cp $RUNS/*/replicas/*.mur ${home}/originals 2>/dev/null
    printf 'Welcome to ${host}\\nNo mail.'
    ${login}
    printf Goodbye`;
  await writeFile(join(home, 'login'), script);
  const settings = [
    'Port 2222',
    `HostKey ${workplace.path('host')}`,
    `AuthorizedKeysFile ${workplace.path('client.pub')}`,
    'StrictModes no',
    'PasswordAuthentication no',
    'PidFile none',
    // The default, a post-quantum exchange, takes most of a login's processor time.
    'KexAlgorithms curve25519-sha256',
    // Otherwise, each login would run the startup files of the user who runs the tests.
    `SetEnv HOME=${home}`,
    `ForceCommand sh ${home}/login`,
  ];
  await writeFile(join(home, 'sshd'), settings.join('\n'));
  const sshd = hosts.spawn(host, [SSHD, '-D', '-e', '-f', join(home, 'sshd')], { stdio: ['ignore', 'ignore', 'pipe'] });
  let log = '';
  sshd.stderr!.on('data', (chunk) => (log += chunk));
  await until(() => log.includes('listening'));
}
