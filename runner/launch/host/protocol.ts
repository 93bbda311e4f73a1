/** The files through which a launcher communicates with a host's agent, or with the tasks of a job. See ../README.md. */

import { posix } from 'node:path';
import * as z from 'zod';
import type { MetricName } from '../../../src/config/metrics.ts';
import { isFailure } from '../../../src/support/errors.ts';
import type { DataFingerprint } from '../../local/data-fingerprint.ts';

/** All that the launcher and the agent create in a host's folder, except for the journals and the peers' event logs. */
export const FILES = {
  agent: 'agent.mjs',
  job: 'job.json',
  /** What a scheduler starts instead of an agent, the script that finds Node for it, and Slurm's batch script. */
  task: 'task.mjs',
  taskScript: 'task.sh',
  batchScript: 'job.sbatch',
  /** Held by the task that unpacks the archives. */
  unpacking: 'unpacking.lock',
  startScript: 'start-agent.sh',
  /** The name of the run's folder on the launcher. */
  name: 'run-name',
  /** The launcher's Node, for a host without one. */
  node: 'node',
  /** The secrets: the run's key, and the values of `--env`. They stay until the run ends, so that the agent can restart. */
  key: 'swarm.key',
  variables: 'variables.json',
  /** A `PeerStart` for each peer. */
  start: 'start.json',
  /** The archives of this package and of the working folder, and the folders into which they are unpacked. */
  package: 'package.archive',
  copy: 'work.archive',
  installed: 'package',
  work: 'work',
  /** The time at which each file of the working folder was unpacked. */
  copied: 'copied.json',
  /** The files that a run has saved there, until an archive is unpacked around them. */
  kept: 'kept.json',
  /** Either of those two until it is complete. */
  draft: 'draft.json',
  models: 'replicas',
  state: 'state',
  /** An upload, and one of its files until that is verified. */
  upload: 'upload',
  unverified: 'unverified',
  /** What identifies the agent and the guards of its peers. */
  pid: 'pid',
  boot: 'boot',
  guards: 'guards',
  log: 'agent.log',
  /** The agent touches this file, for hosts that share the folder. */
  heartbeat: 'heartbeat',
  /** Disk space for the agent's last entries, and the launcher's test of the disk. */
  spare: 'spare',
  probe: 'disk-probe',
  /** The launcher creates the first two as a `HostRequest`, and touches the third while it is attached. */
  stop: 'stop',
  dismissed: 'dismissed',
  followed: 'followed',
} as const;

/** The command of the built-in trainer, inside the unpacked package. */
export const MURMUR_MODULE = 'dist/bin/murmur.js';
/** The most that a peer accepts. */
export const MAX_JOIN_ADDRESSES = 64;

export interface ScriptProgram {
  readonly kind: 'script';
  readonly command: readonly string[];
  readonly workdir: string | null;
  /** The launcher's working folder. It is the default if the host has it, as with mpirun. */
  readonly folder: string;
  /** The script and its local modules on the launcher, by their paths from that folder. */
  readonly sources: readonly string[];
}

export interface TrainerProgram {
  readonly kind: 'trainer';
  /** See `TrainerLaunchOptions`. */
  readonly murmur: string | null;
  readonly data: string | null;
  /** The metric of its progress lines. */
  readonly metric: MetricName;
}

export type Program = ScriptProgram | TrainerProgram;

/** A file or folder that a host must have. */
export interface Input {
  readonly path: string;
  /** The field that names it, and what to do if it is missing. */
  readonly field: string;
  readonly hint: string;
  /** What the launcher has at the same path, unless the data is private. */
  readonly fingerprint?: DataFingerprint | null;
}

/** What an agent and a scheduler's task both need to know. */
export interface HostJob {
  readonly on: 'ssh' | 'slurm' | 'kubernetes';
  /** What messages call the place where it runs. */
  readonly host: string;
  /** The name of the journal, or of the folder with the journals. It identifies the launch. */
  readonly journal: string;
  readonly program: Program;
  readonly inputs: readonly Input[];
  /** The first port, or null for any free ones. */
  readonly port: number | null;
  readonly copies: boolean;
  readonly maxRestarts: number;
}

/** The job of an agent. */
export interface Job extends HostJob {
  readonly shards: readonly number[];
  readonly timeoutSeconds: number;
}

/** For the trainer, the command has only the arguments of `murmur`. */
export interface Invocation {
  readonly command: readonly string[];
  readonly variables: Readonly<Record<string, string>>;
}

/** The host adds the addresses to the invocation, because a port may have been taken after a reboot. */
export interface PeerStart extends Invocation {
  readonly shard: number;
  readonly port: number;
  readonly join: readonly string[];
  readonly relays: readonly string[];
}

const readySchema = z.object({
  type: z.literal('ready'),
  home: z.string(),
  addresses: z.array(z.union([z.ipv4(), z.ipv6()])),
  ports: z.array(z.int()),
  lacksPackage: z.boolean(),
  /** The digest of the script and of each local module, by its path from the working folder. */
  sources: z.record(z.string(), z.string()),
  /** Some stored journals lack these two. */
  maxRestarts: z.int().default(0),
  copies: z.boolean().default(false),
});
export type ReadyHost = z.output<typeof readySchema>;

export function isRelativePath(path: string): boolean {
  return path.split(/[/\\]/).every((part) => !['', '.', '..'].includes(part));
}

/** A line of the journal of a host, or of a task. */
export const entrySchema = z.discriminatedUnion('type', [
  readySchema,
  /** A peer's process is being started. Under a scheduler, each start may be on another host. */
  z.object({ type: z.literal('start'), shard: z.int(), host: z.string().optional() }),
  z.object({ type: z.literal('event'), shard: z.int(), event: z.unknown() }),
  z.object({ type: z.literal('output'), shard: z.int(), text: z.string() }),
  z.object({
    type: z.literal('exit'),
    shard: z.int(),
    atMs: z.number(),
    code: z.int().nullable(),
    signal: z.string().nullable(),
    /** Whether the agent has stopped the process before its training was over. */
    wasInterrupted: z.boolean().optional(),
  }),
  z.object({ type: z.literal('notice'), text: z.string() }),
  /** Training could not start. Without a field, the fault is not in the user's input. */
  z.object({ type: z.literal('failure'), field: z.string().nullable(), problem: z.string(), hint: z.string() }),
  /** A file in the host's folder that the launcher has to fetch. */
  z.object({ type: z.literal('result'), path: z.string().refine(isRelativePath) }),
  z.object({ type: z.literal('ended'), wasStopped: z.boolean() }),
]);
export type Entry = z.output<typeof entrySchema>;

/** The exit codes with which a peer needs no restart. The trainer may have missed its target, or have been cut off. */
export const CLEAN_CODES: Readonly<Record<Program['kind'], readonly (number | null)[]>> = {
  script: [0],
  trainer: [0, 3, 4],
};

export function pathFromHome(home: string, path: string): string {
  return posix.resolve(home, path.replace(/^~(\/|$)/, ''));
}

export function failureEntry(error: Error): Extract<Entry, { type: 'failure' }> {
  const { field, problem, hint } =
    isFailure(error) && error.failure.code === 'CONFIG_INVALID'
      ? error.failure
      : { field: null, problem: error.message, hint: '' };
  return { type: 'failure', field, problem, hint };
}
