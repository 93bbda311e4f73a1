import { basename, extname } from 'node:path';
import type { ModelTensor } from '../../peer/sidecar/model-layout.ts';
import { PROBE_VALUES } from '../../protocols/tensors/messages.ts';
import { SIDECAR_PROTOCOL_VERSION } from '../../runner/sidecar/messages.ts';
import { MurmurError } from '../../src/support/errors.ts';
import {
  type LayersModelLike,
  type LoopTensor,
  tensorsOfModel,
  tensorsOfRecord,
  type VariableLike,
} from './loop-tensors.ts';
import { SidecarClient } from './sidecar-client.ts';
import { Swarm } from './swarm-handle.ts';
import { TensorTransfer } from './tensor-transfer.ts';

/**
 * The options of `joinSwarm`. Pass either `model` or `tensors`. An omitted option comes from the variable
 * `MURMUR_<OPTION>`, which `murmur exec` sets, or else from the ranks of torchrun, Slurm or MPI.
 */
export interface JoinOptions {
  /** A `tf.LayersModel`. Compile it first, so that the swarm knows its optimizer. */
  readonly model?: LayersModelLike | undefined;
  /** The weights by name. Each sync overwrites them in place. */
  readonly tensors?: Readonly<Record<string, Float32Array | VariableLike>> | undefined;
  /**
   * `adaptive` for an optimizer that normalizes its steps, such as Adam, and `linear` for SGD with or without momentum.
   * The default follows the model's optimizer, and is `linear` for `tensors`.
   */
  readonly optimizer?: 'linear' | 'adaptive' | undefined;
  /** The number of peers to wait for, which is also the number of data shards. The default is that of the swarm, or 1. */
  readonly peers?: number | undefined;
  /** This peer's data shard, counted from 0. By default, the peers agree on one each. */
  readonly shard?: number | undefined;
  /** Where to listen, as `host:port` or a multiaddr. The first peer defaults to port 4001, and the others to any port. */
  readonly listen?: string | readonly string[] | undefined;
  /** The addresses that other peers should dial, if they differ from `listen`. */
  readonly announce?: string | readonly string[] | undefined;
  /** The addresses of any other peers in the run. */
  readonly join?: string | readonly string[] | undefined;
  /** The addresses of relays, for peers that cannot reach each other. They require a key. */
  readonly relay?: string | readonly string[] | undefined;
  /** The string that `murmur invite` printed, or a file with it. It supplies the addresses, the key and `peers`. */
  readonly invite?: string | undefined;
  /** A key file, which every peer must have. The default is the key in the variable `MURMUR_KEY`, if any. */
  readonly key?: string | undefined;
  /** A file that lists the allowed peer IDs, one per line. By default, any peer with the key may join. */
  readonly allow?: string | undefined;
  /** The folder for the peer's identity, checkpoints and events, from which it resumes after a crash. */
  readonly state?: string | undefined;
  /** The limit on the average upload rate, in bytes per second. */
  readonly budget?: number | undefined;
  /** The JSON Lines file to append events to, for `murmur report`. The default is `events.jsonl` in `state`. */
  readonly events?: string | undefined;
  /** The port on which to serve Prometheus metrics and `murmur watch`. */
  readonly metrics?: number | undefined;
  /** Called with each warning. By default, warnings go to `console.warn`. */
  readonly onWarning?: ((message: string) => void) | undefined;
}

/** The TensorFlow.js optimizers whose steps are proportional to the gradient. */
const LINEAR_OPTIMIZERS = ['SGD', 'Momentum'];

/**
 * Joins a swarm with your own training loop. It starts a peer in a child process, waits for the other peers, and
 * overwrites the weights with those of the swarm.
 *
 * @throws MurmurError with the code CONFIG_INVALID, ADDRESS_UNAVAILABLE, JOIN_FAILED, TENSORS_DIFFER or STATE_UNUSABLE
 */
export async function joinSwarm(options: JoinOptions): Promise<Swarm> {
  const {
    model,
    tensors: record,
    optimizer = optimizerOf(model),
    listen,
    announce,
    join,
    relay,
    onWarning,
    ...rest
  } = options;
  if ((model === undefined) === (record === undefined)) {
    const hint = 'pass either a tf.LayersModel as model, or named weights as tensors';
    throw new MurmurError({
      code: 'CONFIG_INVALID',
      field: 'model',
      problem: 'exactly one source of weights is needed',
      hint,
    });
  }
  const tensors = model === undefined ? tensorsOfRecord(record!) : tensorsOfModel(model);
  const client = new SidecarClient(onWarning ?? ((message) => console.warn(`murmuration: ${message}`)));
  let transfer: TensorTransfer | undefined;
  try {
    const opening = await client.request({
      op: 'open',
      version: SIDECAR_PROTOCOL_VERSION,
      framework: 'typescript',
      name: scriptName(),
      optimizer,
      inGroup: false,
      options: {
        ...rest,
        listen: listOf(listen),
        announce: listOf(announce),
        join: listOf(join),
        relay: listOf(relay),
      },
      tensors: await Promise.all(tensors.map(describe)),
    });
    const byName = new Map(tensors.map((tensor) => [tensor.name, tensor]));
    const regionOf = (names: readonly string[]) => names.map((name) => byName.get(name)!);
    const weights = regionOf(opening.regions.weights);
    const constants = regionOf(opening.regions.constants);
    transfer = new TensorTransfer(client, opening);
    await transfer.upload('start', weights);
    await transfer.upload('constants', constants);
    const joined = await client.request({ op: 'join' });
    if (joined.hasNewConstants) await transfer.download('constants', constants);
    await transfer.download('weights', weights);
    return new Swarm({ client, transfer, weights, buffers: regionOf(opening.regions.buffers) }, joined);
  } catch (error) {
    transfer?.close();
    await client.close();
    throw error;
  }
}

async function describe({ name, shape, role, read }: LoopTensor): Promise<ModelTensor> {
  const values = role === 'trainable' ? new Float32Array() : await read();
  const length = Math.min(PROBE_VALUES, values.length);
  const probe = Array.from({ length }, (_, index) => values[Math.floor((index * values.length) / length)]!);
  return {
    name,
    shape: [...shape],
    role,
    precision: 'float32',
    probe: probe.map((each) => (Number.isFinite(each) ? each : 0)),
  };
}

function optimizerOf(model: LayersModelLike | undefined): 'linear' | 'adaptive' {
  const name = model?.optimizer?.getClassName();
  return name === undefined || LINEAR_OPTIMIZERS.includes(name) ? 'linear' : 'adaptive';
}

function listOf(addresses: string | readonly string[] | undefined): string[] | undefined {
  return addresses === undefined ? undefined : [addresses].flat();
}

function scriptName(): string {
  const script = process.argv[1] ?? 'node';
  return basename(script, extname(script));
}
