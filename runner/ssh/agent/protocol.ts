/** The files through which a launcher and a host's agent communicate. See ../README.md. */
import { posix } from 'node:path';
import * as z from 'zod';

export const FILES = {
  agent: 'agent.mjs',
  job: 'job.json',
  key: 'swarm.key',
  /** The values of `--env`. The agent deletes this file as soon as it has read it. */
  variables: 'variables.json',
  /** A `PeerStart` for each peer. */
  start: 'start.json',
  /** The archives of this package and of the working folder. */
  package: 'package.archive',
  copy: 'work.archive',
  work: 'work',
  models: 'replicas',
  state: 'state',
  /** The launcher creates the first to stop the run, and touches the second while it is attached. */
  stop: 'stop',
  followed: 'followed',
} as const;

export interface ScriptProgram {
  readonly kind: 'script';
  readonly command: readonly string[];
  readonly workdir: string | null;
  /** The launcher's working folder. It is the default if the host has it, as with mpirun. */
  readonly folder: string;
}

export interface TrainerProgram {
  readonly kind: 'trainer';
  /** See `TrainerLaunchOptions`. */
  readonly murmur: string | null;
}

export interface Job {
  /** The host's name in the host file. */
  readonly host: string;
  readonly journal: string;
  readonly program: ScriptProgram | TrainerProgram;
  readonly shards: readonly number[];
  /** The first port, or null for any free ones. */
  readonly port: number | null;
  readonly copies: boolean;
  /** The restarts that earlier agents have used, and the most that each peer gets. */
  readonly restarts: number;
  readonly maxRestarts: number;
  readonly timeoutSeconds: number;
}

/** For the trainer, the command has only the arguments of `murmur`. */
export interface Invocation {
  readonly command: readonly string[];
  readonly variables: Readonly<Record<string, string>>;
}

export interface PeerStart {
  readonly shard: number;
  readonly first: Invocation;
  readonly restart: Invocation;
}

const readySchema = z.object({
  type: z.literal('ready'),
  home: z.string(),
  addresses: z.array(z.union([z.ipv4(), z.ipv6()])),
  ports: z.array(z.int()),
  lacksPackage: z.boolean(),
  /** The digest of the script and of each local module, by its path from the working folder. */
  sources: z.record(z.string(), z.string()),
});
export type ReadyHost = z.output<typeof readySchema>;

const relativePath = z.string().refine((path) => path.split(/[/\\]/).every((part) => !['', '.', '..'].includes(part)));

/** A line of a host's journal. */
export const entrySchema = z.discriminatedUnion('type', [
  readySchema,
  z.object({ type: z.literal('event'), shard: z.int(), event: z.unknown() }),
  z.object({ type: z.literal('output'), shard: z.int(), text: z.string() }),
  z.object({
    type: z.literal('exit'),
    shard: z.int(),
    atMs: z.number(),
    code: z.int().nullable(),
    signal: z.string().nullable(),
  }),
  z.object({ type: z.literal('notice'), text: z.string() }),
  /** Training could not start. Without a field, the fault is not in the user's input. */
  z.object({ type: z.literal('failure'), field: z.string().nullable(), problem: z.string(), hint: z.string() }),
  /** A file in the host's folder that the launcher has to fetch. */
  z.object({ type: z.literal('result'), path: relativePath }),
  z.object({ type: z.literal('ended'), wasStopped: z.boolean() }),
]);
export type Entry = z.output<typeof entrySchema>;

/** The exit codes with which a peer needs no restart. The trainer may have missed its target, or have been cut off. */
export const CLEAN_CODES: Readonly<Record<Job['program']['kind'], readonly (number | null)[]>> = {
  script: [0],
  trainer: [0, 3, 4],
};

export function pathFromHome(home: string, path: string): string {
  return posix.resolve(home, path.replace(/^~(\/|$)/, ''));
}
