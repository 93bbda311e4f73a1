/** The addresses and the state folder of a peer whose swarm is the job of Slurm, torchrun or MPI. */

import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { basename, join } from 'node:path';
import { hostAddress } from '../../protocols/transports/libp2p/host-port.ts';
import { configError } from '../../src/support/errors.ts';
import { namesIn } from './file-stamps.ts';
import { reservePort } from './free-port.ts';
import { onAllInterfaces } from './interfaces.ts';
import { type Environment, FIRST_PORT, jobId, launchedPlace, requireSrun } from './launcher-environment.ts';

/** Below the ephemeral ports, and below those that torchrun and Kubernetes use. */
const JOB_PORTS = { first: 10_000, count: 19_000 };
/** Rank 0 takes the first of these many ports that is free, and the other ranks dial all of them. */
const CANDIDATES = 4;

export interface JobAddresses {
  readonly listen: string[];
  readonly join: string[];
  /** See `HelloOptions`. */
  readonly job?: string | undefined;
  /** If this is rank 0, the ports of which `claimJobPort` chooses one. */
  readonly jobPorts?: readonly number[] | undefined;
}

/**
 * Throws CONFIG_INVALID.
 *
 * @param port The first port on each host, if the user has chosen one.
 */
export function jobAddresses(env: Environment, port?: number): JobAddresses {
  requireSrun(env);
  const { rank, localRank, firstHost } = launchedPlace(env);
  const job = jobId(env) ?? undefined;
  // In some clouds, only Slurm knows the nodes' names. A batch script runs `srun` on the first node.
  const launchNode = env['MASTER_ADDR'] ? undefined : env['SLURM_LAUNCH_NODE_IPADDR'];
  const atFirst = (port: number) => [firstHost, launchNode || []].flat().map((host) => hostAddress(host, port));
  if (port !== undefined || job === undefined) {
    const first = port ?? FIRST_PORT;
    return { job, listen: onAllInterfaces(first + localRank), join: atFirst(first) };
  }
  const digest = createHash('sha256').update(job).digest();
  const ports = Array.from(
    { length: CANDIDATES },
    (_, k) => JOB_PORTS.first + (digest.readUInt32BE(4 * k) % JOB_PORTS.count),
  );
  const addresses = { job, listen: onAllInterfaces(0), join: ports.flatMap(atFirst) };
  return rank === 0 ? { ...addresses, jobPorts: ports } : addresses;
}

/** Returns the addresses of rank 0, and nothing for any other peer. Throws CONFIG_INVALID. */
export async function claimJobPort({ jobPorts }: Pick<JobAddresses, 'jobPorts'>): Promise<Partial<JobAddresses>> {
  if (jobPorts === undefined) return {};
  for (const port of jobPorts) {
    if (!(await reservePort(port))) continue;
    // A peer from outside looks for the job at the default port.
    const ports = (await reservePort(FIRST_PORT)) ? [port, FIRST_PORT] : [port];
    return { listen: ports.flatMap(onAllInterfaces), join: [] };
  }
  throw configError('--port', `all ports of this job are in use (${jobPorts.join(', ')})`, 'choose a free one');
}

/** All ranks of a job get the same arguments, so each takes a subfolder, unless the folder is already its own. */
export function stateOfRank(folder: string, rank: number): string {
  const isNamedAfterRank = new RegExp(`(^|\\D)0*${rank}$`).test(basename(folder));
  const holdsOnePeer = existsSync(join(folder, 'checkpoint')) && !namesIn(folder).some((name) => /^\d+$/.test(name));
  return isNamedAfterRank || holdsOnePeer ? folder : join(folder, `${rank}`);
}
