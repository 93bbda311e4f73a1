import { createHash } from 'node:crypto';
import * as z from 'zod';
import type { PeerReport } from '../../peer/events/events.ts';
import type { CreateLearner, LearnerSetup } from '../../peer/learner/learner.ts';
import {
  exchangeConfigOf,
  type GivenExchange,
  givenExchangeSchema,
  requireOwnSettings,
  resolveExchange,
} from '../../peer/strategies/exchange-settings.ts';
import { check } from '../../src/config/check.ts';
import type { Goal } from '../../src/config/metrics.ts';
import {
  defaultExchange,
  limitsSchema,
  MAX_PEERS,
  type SwarmConfig,
  targetSchema,
} from '../../src/config/swarm-config.ts';
import { fixedPointUnit, MAX_FIXED_POINT_VALUE, toFixedPoint } from '../../src/sum/fixed-point.ts';
import { concatenate, type TensorLayout } from '../../src/sum/tensor-layout.ts';
import { configError } from '../../src/support/errors.ts';

/** A run of a custom learner. Every peer must be given the same definition. */
export interface SwarmDefinition {
  /** The initial weights by name. Learners see them concatenated into one flat vector, in this order. */
  readonly tensors: Readonly<Record<string, Float32Array>>;
  /**
   * The row-major shapes of the tensors that are not vectors. The default exchange sums the peers' steps in a matrix, but can
   * only average those in a vector.
   */
  readonly shapes?: Readonly<Record<string, readonly number[]>>;
  /** Creates the learner of one peer. */
  readonly createLearner: CreateLearner;
  /** Number of peers that the run is planned for. */
  readonly peers: number;
  /** Samples in one optimizer step of one peer. */
  readonly batchSize: number;
  /** The run stops after this many samples of all peers together, or after this many seconds (default: no time limit). */
  readonly limits: { readonly samples: number; readonly seconds?: number };
  /** The run stops early once most peers reach this score. By default it trains to its limits. */
  readonly target?: Goal;
  /** The same settings as a scenario's `exchange`, except `untrusted`. By default, peers adapt to their links. */
  readonly exchange?: Partial<Omit<GivenExchange, 'untrusted'>>;
  /** Seeds top-k sampling and the simulator. Defaults to 1. */
  readonly seed?: number;
}

/** What one peer ends with. */
export interface PeerResult {
  /** The shared weights by name. */
  readonly tensors: Record<string, Float32Array>;
  readonly report: PeerReport;
}

const EVALUATIONS_PER_RUN = 25;
/** The size that is assumed for a learner's evaluation subset. It only affects how early the whole test set is tried. */
const EVALUATION_SAMPLES = 2048;

const settingsSchema = z.strictObject({
  peers: z.int().min(1).max(MAX_PEERS),
  batchSize: z.int().min(1),
  limits: limitsSchema,
  target: targetSchema,
  exchange: givenExchangeSchema.omit({ untrusted: true }),
  seed: z
    .int()
    .min(0)
    .max(2 ** 32 - 1),
});

/** Checks a definition and fills in its defaults. Throws CONFIG_INVALID. */
export function resolveSwarm({ tensors, shapes = {}, createLearner, ...given }: SwarmDefinition): LearnerSetup {
  const withDefaults = {
    seed: 1,
    ...given,
    limits: { ...given.limits, seconds: given.limits?.seconds ?? null },
    target: { metric: 'loss', value: 0, replicaBytes: null, ...given.target },
    exchange: { ...given.exchange, strategy: given.exchange?.strategy ?? defaultExchange.strategy },
  };
  const naming = { name: 'the swarm definition', hint: (field: string) => `set ${field} in the swarm definition` };
  const { batchSize, ...settings } = check(settingsSchema, withDefaults, naming);
  const layout = layoutOfTensors(tensors, new Map(Object.entries(shapes)));
  requireOwnSettings(settings.exchange);
  const exchange = resolveExchange(settings.exchange);
  const start = initialSum(tensors, layout, fixedPointUnit(exchange.latticeBits));
  const everySamples = Math.ceil(settings.limits.samples / EVALUATIONS_PER_RUN);
  const shared = { ...settings, exchange, evaluation: { everySamples, samples: EVALUATION_SAMPLES } };
  const manifest = {
    ...shared,
    murmuration: 'swarm',
    model: layout.tensors,
    start: { sha256: createHash('sha256').update(start).digest('hex') },
    training: { batchSize },
  };
  const config = {
    ...shared,
    exchange: exchangeConfigOf(exchange),
    layout,
    totalParameters: layout.size,
    batchSize,
    targetMargin: 0,
    maxUpdateNorm: null,
    manifest,
  };
  return { config, start, createLearner };
}

/** Splits a shared sum into named tensors. */
export function tensorsOf(sum: Int32Array, { layout, exchange }: SwarmConfig): PeerResult['tensors'] {
  const unit = fixedPointUnit(exchange.latticeBits);
  return Object.fromEntries(
    layout.tensors.map(({ name, offset, size }) => [
      name,
      Float32Array.from(sum.subarray(offset, offset + size), (value) => value * unit),
    ]),
  );
}

function layoutOfTensors(
  tensors: SwarmDefinition['tensors'],
  shapes: ReadonlyMap<string, readonly number[]>,
): TensorLayout {
  for (const [name, shape] of shapes) {
    const isValid = Array.isArray(shape) && shape.every((side) => Number.isInteger(side) && side >= 0);
    if (isValid && shape.reduce((size, side) => size * side, 1) === tensors[name]?.length) continue;
    const problem = Object.hasOwn(tensors, name)
      ? `${JSON.stringify(shape)} does not fit the ${tensors[name]!.length} entries of ${name}`
      : `there is no tensor named ${name}`;
    throw configError('shapes', problem, 'give a tensor a list of sides whose product is its length');
  }
  return concatenate(
    Object.entries(tensors).map(([name, { length }]) => ({ name, shape: shapes.get(name) ?? [length] })),
  );
}

function initialSum(tensors: SwarmDefinition['tensors'], layout: SwarmConfig['layout'], unit: number): Int32Array {
  if (layout.size === 0)
    throw configError('tensors', 'there are no weights to train', 'pass at least one non-empty tensor');
  const limit = MAX_FIXED_POINT_VALUE * unit;
  const sum = new Int32Array(layout.size);
  for (const { name, offset } of layout.tensors) {
    const outlier = tensors[name]!.find((value) => !(Math.abs(value) <= limit));
    if (outlier !== undefined) {
      const hint = `weights must be finite and at most ${limit} in magnitude; lower exchange.latticeBits to allow larger ones`;
      throw configError('tensors', `${name} contains ${outlier}`, hint);
    }
    sum.set(toFixedPoint(tensors[name]!, unit), offset);
  }
  return sum;
}
