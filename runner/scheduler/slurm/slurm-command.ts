import { configError } from '../../../src/support/errors.ts';
import type { SlurmRecord } from '../../launch/launch-record.ts';
import type { Shell } from '../../launch/shell.ts';
import { RemoteHost } from '../../ssh/remote-host.ts';
import { CommandShell, runScript } from '../run-script.ts';

/**
 * Unsets the variables that would filter the jobs of `squeue` and `scancel`, and those of an allocation in which the
 * launcher itself runs, which the new job would inherit.
 */
const CLEAN_ENVIRONMENT = `for name in $(env | sed -nE "s/^((SQUEUE|SCANCEL\${SLURM_JOB_ID:+|SLURM})_[A-Za-z0-9_]*)=.*/\\1/p"); do
    case $name in SLURM_CONF | SLURM_CONF_SERVER | SLURM_CLUSTERS | SLURM_JWT) ;; *) unset $name ;; esac;
  done;`;
const NOT_FOUND = 127;

/** Returns the shell in which Slurm's commands run. */
export function slurmShell({ login, timeoutSeconds }: Pick<SlurmRecord, 'login' | 'timeoutSeconds'>): Shell {
  if (login !== null) return new RemoteHost(login.host, login.ssh, timeoutSeconds);
  return new CommandShell('this machine', timeoutSeconds, [], 'check that /bin/sh works');
}

/** Runs one of Slurm's commands, and returns what it prints. Throws CONFIG_INVALID with its message if it fails. */
export async function slurm(shell: Shell, script: string, hint: string): Promise<readonly string[]> {
  const { status, lines } = await runScript(shell, `${CLEAN_ENVIRONMENT} ${script}`);
  if (status === 0) return lines;
  if (status === NOT_FOUND) {
    const elsewhere = "name a login node with --login, and put Slurm's commands on the PATH of ssh commands there";
    throw configError('Slurm', `${shell.name} has no sbatch or squeue`, `launch on a login node, or ${elsewhere}`);
  }
  throw configError('Slurm', lines.filter(Boolean).join('; ') || `exited with status ${status}`, hint);
}
