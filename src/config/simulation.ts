import * as z from 'zod';
import { MAX_PEERS } from './swarm-config.ts';

/** The file in a run's folder that holds the simulation's settings. */
export const SIMULATION_FILE = 'simulation.json';

/** More faults than this suggest an endless loop in the script. */
const MAX_FAULTS = 10_000;
/** One day. A longer duration suggests a wrong unit. */
const MAX_MS = 86_400_000;

/** The size limit of a latency matrix, which is more than any cloud has regions. */
const MAX_PLACES = 64;

const ms = z.number().min(0).max(MAX_MS);
const mbits = z.number().min(0.001).max(1e6);
const chance = z.number().min(0).max(1);
const peer = z
  .number()
  .int()
  .min(0)
  .max(MAX_PEERS - 1);
const peers = z.array(peer).max(MAX_PEERS);
/** One value for all peers, or a list that is assigned to them round-robin. */
const perPeer = <T extends z.ZodType>(value: T) => z.union([value, z.array(value).min(1).max(MAX_PEERS)]);

const linksSchema = z.strictObject({
  uplinkMbits: perPeer(mbits).nullable().default(1000).meta({
    doc: "Each peer's upload bandwidth in Mbit/s. Null is unlimited. A list is assigned to the peers round-robin.",
  }),
  downlinkMbits: perPeer(mbits)
    .nullable()
    .default(null)
    .meta({ doc: "Each peer's download bandwidth, given like `uplinkMbits`." }),
  latencyMs: z
    .union([ms, z.array(z.array(ms).min(1).max(MAX_PLACES)).min(1).max(MAX_PLACES)])
    .default(0.5)
    .meta({
      doc: 'One-way latency, or a matrix of latencies from row to column between locations, which are assigned to the peers round-robin.',
    }),
  jitterMs: ms.default(0).meta({ doc: 'Maximum of a uniform random delay that is added to each message.' }),
  overtakingMs: ms
    .default(0)
    .meta({ doc: 'How far messages on different streams of one connection may be reordered.' }),
  connectionSeconds: z
    .number()
    .gt(0)
    .max(MAX_MS)
    .nullable()
    .default(null)
    .meta({ doc: 'Mean lifetime of a connection. With null, connections never drop.' }),
  corruption: chance.default(0).meta({ doc: 'Probability that a message arrives with one corrupted byte.' }),
});

const stepSchema = z.strictObject({
  ms: z
    .union([ms, z.literal('measured')])
    .default(5)
    .meta({
      doc: 'Mean virtual time of one optimizer step. `measured` times a step on this machine, with the backend that a real peer would use.',
    }),
  spread: z
    .number()
    .min(0)
    .max(10)
    .default(0)
    .meta({ doc: 'Standard deviation of the step time (log-normal), as a fraction of its mean.' }),
  slowness: perPeer(z.number().gt(0).max(1e6))
    .default(1)
    .meta({ doc: 'Factor on the time of steps and evaluations. A list is assigned to the peers round-robin.' }),
});

const fault = <K extends string, S extends z.ZodRawShape>(kind: K, shape: S) =>
  z.strictObject({ kind: z.literal(kind), atMs: ms, ...shape });

/** See `Fault`. */
const faultSchema = z.discriminatedUnion('kind', [
  fault('crash', { peer }),
  fault('start', { peer }),
  fault('freeze-disk', { peer }),
  fault('part', { peers }),
  fault('block', { from: peers, to: peers }),
  fault('disconnect', { peer, other: peer }),
  fault('slow', { peer, slowness: z.number().gt(0).max(1e6) }),
  /** Replaces all links. Omitted fields return to their defaults. */
  fault('relink', { links: linksSchema.prefault({}) }),
]);

export const CODINGS = ['overlapped', 'blocking', 'free'] as const;
/** How a simulated peer pays for encoding and decoding updates. */
export type Coding = (typeof CODINGS)[number];

/** The machines, links and faults of `--mode simulated`. Training itself is real. */
export const simulationSchema = z.strictObject({
  links: linksSchema.prefault({}),
  step: stepSchema.prefault({}),
  evaluationMs: ms.default(50).meta({ doc: 'Virtual time of one evaluation.' }),
  coding: z.enum(CODINGS).optional().meta({
    doc: 'How encoding and decoding are charged: `overlapped` with the steps, `blocking` them, or `free`. Defaults to `overlapped` in a comparison, and otherwise to `free`.',
  }),
  trace: z
    .boolean()
    .default(false)
    .meta({ doc: 'Write `trace.txt`, with one line for each event, connection and message.' }),
  faults: z.array(faultSchema).max(MAX_FAULTS).default([]).meta({
    doc: "Faults to inject, such as `{ kind: 'crash', atMs: 5000, peer: 2 }`. The kinds are `crash`, `start`, `freeze-disk`, `part`, `block`, `disconnect`, `slow` and `relink`.",
  }),
});

/** The simulation of a user's training script. */
export const scriptSimulationSchema = simulationSchema.extend({
  step: stepSchema
    .extend({
      ms: z
        .union([ms.gt(0), z.literal('measured')])
        .default('measured')
        .meta({
          doc: 'Mean virtual time of one optimizer step. `measured` first times a few steps of the script on this machine.',
        }),
    })
    .prefault({}),
  coding: z.enum(CODINGS).default('overlapped').meta({
    doc: "How the sidecar's work is charged: `overlapped` on a slow core of its own, `blocking` on the loop's core, or `free`.",
  }),
  timeoutSeconds: z
    .number()
    .gt(0)
    .max(MAX_MS / 1000)
    .default(300)
    .meta({
      doc: 'Real time after which a script counts as hung if it has not joined, taken a step or exited.',
    }),
});

export type ScriptSimulation = z.output<typeof scriptSimulationSchema>;
export type Simulation = z.output<typeof simulationSchema>;

/** Virtual time starts at a fixed date in the past, so that simulated logs are easy to recognize. */
export const START_MS = Date.UTC(2020, 0, 1);

/** The number of simulated machines, including late joiners. */
export function machinesOf({ faults }: Simulation, plannedPeers: number): number {
  const named = faults.flatMap((each) => ('peer' in each ? [each.peer + 1] : []));
  return named.reduce((most, count) => Math.max(most, count), plannedPeers);
}
