import { createHash } from 'node:crypto';
import { isMeasured, isTrainable, type Layout, trainableLayout } from '../../src/config/variable-layout.ts';
import { fixedPointUnit, MAX_FIXED_POINT_VALUE, toFixedPoint } from '../../src/sum/fixed-point.ts';
import { configError, isFailure, MurmurError } from '../../src/support/errors.ts';
import { seededRandom } from '../../src/support/random.ts';
import { NEW_HEAD_HINT } from '../data/reference.ts';
import { type Container, parametersOf } from '../formats/mur/container.ts';
import { openContainer } from '../machine/container-file.ts';
import type { Manifest } from '../manifest.ts';
import { initialParameters } from '../models/initial-parameters.ts';
import { modelDifference } from '../models/model-difference.ts';
import { modelSpecOf } from '../models/model-spec.ts';

/** The manifest fields that determine a run's initial weights. */
export type InitialWeights = Pick<Manifest, 'model' | 'seed' | 'start'> & Pick<Startable, 'exchange'>;

/**
 * Returns the initial value of the shared sum. It depends only on the manifest and its start file, so it is identical
 * on all peers.
 *
 * @param given The result of `readStart` for this manifest.
 */
export function startValues(manifest: InitialWeights, layout: Layout, given: Float32Array | null): Int32Array {
  // A caller that skipped `readStart` would train from different weights than all other peers.
  if ((manifest.start === null) !== (given === null)) {
    throw new Error('the given initial weights do not match manifest.start');
  }
  const parameters = given ?? initialParameters(layout, seededRandom(manifest.seed).fork('start'));
  return toFixedPoint(parameters, fixedPointUnit(manifest.exchange.latticeBits));
}

/** Returns the entries of the trainable tensors, which are the ones that peers exchange. */
export function trainableValues(values: Int32Array, layout: Layout): Int32Array {
  const trainable = trainableLayout(layout);
  if (trainable === layout) return values;
  const selected = new Int32Array(trainable.size);
  for (const [index, { offset, size }] of layout.tensors.filter(isTrainable).entries())
    selected.set(values.subarray(offset, offset + size), trainable.tensors[index]!.offset);
  return selected;
}

/** Returns the initial values of a run's trainable tensors. Throws like `readStart`. */
export async function readTrainableStart(manifest: InitialWeights): Promise<Int32Array> {
  const { layout } = modelSpecOf(manifest.model.topology);
  return trainableValues(startValues(manifest, layout, await readStart(manifest)), layout);
}

/**
 * Reads the weights in the run's start file. Returns null if the run starts from random weights.
 *
 * @throws FILE_INVALID if the file is missing or has the wrong checksum.
 * @throws CONFIG_INVALID if its weights do not fit the run's model.
 */
export async function readStart(manifest: InitialWeights): Promise<Float32Array | null> {
  const container = await openStart(manifest);
  return container && startParameters(container, manifest);
}

/** Reads the run's start file, if it has one. Throws FILE_INVALID if that is missing or has the wrong checksum. */
export async function openStart({ start }: Pick<Manifest, 'start'>): Promise<Container | null> {
  if (start === null) return null;
  const hash = createHash('sha256');
  const container = await openContainer(start.path, hash).catch((error) => {
    throw isFailure(error) && 'problem' in error.failure ? invalidStart(start.path, error.failure.problem) : error;
  });
  if (hash.digest('hex') !== start.sha256) {
    throw invalidStart(start.path, 'does not match the checksum in the manifest');
  }
  return container;
}

/** The settings that initial weights must be compatible with: the model and the fixed-point range. */
export interface Startable {
  readonly model: { readonly topology: unknown };
  readonly exchange: Pick<Manifest['exchange'], 'latticeBits'>;
  /** Seed for initializing LoRA adapters that the start file lacks. May be omitted when only validating. */
  readonly seed?: number;
}

/**
 * Returns a model file's weights for use as a run's initial weights. Throws CONFIG_INVALID if the file's model differs
 * from the run's, or if a weight is outside the fixed-point range.
 */
export function startParameters(container: Container, { model, exchange, seed = 0 }: Startable): Float32Array {
  const { layout } = modelSpecOf(model.topology);
  const given = modelSpecOf(container.model.topology).layout;
  const adapts = isAdapted(layout) && !isAdapted(given);
  const difference = modelDifference(
    [container.model.topology, adapts ? withoutAdapters(model.topology) : model.topology],
    ['in the start file', "in the run's model"],
  );
  if (difference !== null) throw configError('start', difference, `use the same model in both, or ${NEW_HEAD_HINT}`);
  let parameters = parametersOf(container);
  if (adapts) {
    const weights = new Map(
      given.tensors.map(({ name, offset, size }) => [name, parameters.slice(offset, offset + size)]),
    );
    parameters = initialParameters(layout, seededRandom(seed).fork('start'));
    for (const { name, offset } of layout.tensors) parameters.set(weights.get(name) ?? [], offset);
  }
  // These are measured again, and need not fit into the fixed-point range.
  for (const { offset, size } of layout.tensors.filter(isMeasured)) parameters.fill(0, offset, offset + size);
  const largest = MAX_FIXED_POINT_VALUE * fixedPointUnit(exchange.latticeBits);
  const tooLarge = parameters.find((value) => !(Math.abs(value) <= largest));
  if (tooLarge !== undefined) {
    throw configError(
      'start',
      `contains a weight of ${tooLarge}, but exchange.latticeBits allows at most ${largest}`,
      'lower exchange.latticeBits',
    );
  }
  return parameters;
}

function isAdapted({ tensors }: Layout): boolean {
  return tensors.some(({ name }) => name.includes('/lora_'));
}

/** Removes the LoRA adapters from a topology. Untrained adapters do not change the model's output. */
function withoutAdapters(topology: unknown): unknown {
  return JSON.parse(JSON.stringify(topology, (key, value) => (key === 'lora_rank' ? undefined : value)));
}

function invalidStart(file: string, problem: string): MurmurError {
  const hint = 'copy the start file that was saved next to the original manifest';
  return new MurmurError({ code: 'FILE_INVALID', file, field: 'start', problem, hint });
}
