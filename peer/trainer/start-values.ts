import { createHash } from 'node:crypto';
import { type Container, parametersOf } from '../../src/formats/mur/container.ts';
import type { Manifest } from '../../src/manifest.ts';
import { initialParameters } from '../../src/models/initial-parameters.ts';
import type { Layout } from '../../src/models/layout.ts';
import { modelDifference } from '../../src/models/model-difference.ts';
import { modelSpecOf } from '../../src/models/model-spec.ts';
import { fixedPointUnit, MAX_FIXED_POINT_VALUE, toFixedPoint } from '../../src/sum/fixed-point.ts';
import { isFailure, MurmurError } from '../../src/support/errors.ts';
import { seededRandom } from '../../src/support/random.ts';
import { openContainer } from '../machine/container-file.ts';

/** The manifest fields that determine a run's initial weights. */
export type InitialWeights = Pick<Manifest, 'model' | 'seed' | 'start'> & Pick<Startable, 'exchange'>;

/**
 * What S starts from, the same bits at all peers: a pure function of the manifest and of the file whose hash it names.
 *
 * @param given what `readStart` has read for this manifest
 */
export function startValues(manifest: InitialWeights, layout: Layout, given: Float32Array | null): Int32Array {
  // Whoever forgot to read it would train on a start of its own, and its updates would fit nobody's sum.
  if ((manifest.start === null) !== (given === null)) throw new Error("the start is not this manifest's");
  const parameters = given ?? initialParameters(layout, seededRandom(manifest.seed).fork('start'));
  return toFixedPoint(parameters, fixedPointUnit(manifest.exchange.latticeBits));
}

/**
 * The weights in the run's start file; null where it starts from random ones.
 *
 * @throws FILE_INVALID where the file is missing or another one, CONFIG_INVALID where it is no start for this run
 */
export async function readStart(manifest: InitialWeights): Promise<Float32Array | null> {
  const { start } = manifest;
  if (start === null) return null;
  const hash = createHash('sha256');
  const container = await openContainer(start.path, hash).catch((error) => {
    throw isFailure(error) && 'problem' in error.failure ? invalidStart(start.path, error.failure.problem) : error;
  });
  if (hash.digest('hex') !== start.sha256) throw invalidStart(start.path, 'is not the file that the manifest names');
  return startParameters(container, manifest);
}

/** What a start must fit: the model, and how far weights may reach. */
export interface Startable {
  readonly model: { readonly topology: unknown };
  readonly exchange: Pick<Manifest['exchange'], 'latticeBits'>;
  /** Adapters that the start does not have begin by it. Left out, they do not matter yet. */
  readonly seed?: number;
}

/**
 * A replica's weights for a run to start from. Throws CONFIG_INVALID where the run's model would make something else of them, and where
 * they are too large.
 */
export function startParameters(container: Container, { model, exchange, seed = 0 }: Startable): Float32Array {
  const { layout } = modelSpecOf(model.topology);
  const given = modelSpecOf(container.model.topology).layout;
  if (hasNorms(layout) && !hasNorms(given)) {
    throw unfit("has no batch norms, and the run's model has: peers ship them folded into other layers", FOLDED_HINT);
  }
  const adapts = isAdapted(layout) && !isAdapted(given);
  const difference = modelDifference(
    [container.model.topology, adapts ? withoutAdapters(model.topology) : model.topology],
    ['in the start', "in the run's model"],
  );
  if (difference !== null) throw unfit(difference, 'make the two models the same, or start from null');
  let parameters = parametersOf(container);
  if (adapts) {
    const weights = new Map(
      given.tensors.map(({ name, offset, size }) => [name, parameters.slice(offset, offset + size)]),
    );
    parameters = initialParameters(layout, seededRandom(seed).fork('start'));
    for (const { name, offset } of layout.tensors) parameters.set(weights.get(name) ?? [], offset);
  }
  const largest = MAX_FIXED_POINT_VALUE * fixedPointUnit(exchange.latticeBits);
  const tooLarge = parameters.find((value) => !(Math.abs(value) <= largest));
  if (tooLarge !== undefined) {
    throw unfit(
      `has a weight of ${tooLarge}, and exchange.latticeBits allows ${largest}`,
      'lower exchange.latticeBits',
    );
  }
  return parameters;
}

const FOLDED_HINT =
  'train the network that the file has: murmur export makes a model.json of it (--to tfjs), to give as model and as start';

function hasNorms({ tensors }: Layout): boolean {
  return tensors.some(({ role }) => role === 'statistic');
}

function isAdapted({ tensors }: Layout): boolean {
  return tensors.some(({ name }) => name.includes('/lora_'));
}

/** They add nothing before they have learned something. */
function withoutAdapters(topology: unknown): unknown {
  return JSON.parse(JSON.stringify(topology, (key, value) => (key === 'lora_rank' ? undefined : value)));
}

function invalidStart(file: string, problem: string): MurmurError {
  const hint = 'copy it from where the manifest comes from: they lie side by side';
  return new MurmurError({ code: 'FILE_INVALID', file, field: 'start', problem, hint });
}

function unfit(problem: string, hint: string): MurmurError {
  return new MurmurError({ code: 'CONFIG_INVALID', field: 'start', problem, hint });
}
