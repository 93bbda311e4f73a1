import { basename, extname } from 'node:path';
import { configError } from '../../src/support/errors.ts';
import { isLogLevelHidden } from '../../src/system/log-level.ts';
import type { LogLevel } from '../process/loop-log.ts';
import { type Responses, SIDECAR_PROTOCOL_VERSION } from '../process/messages.ts';
import { STRATEGY_VARIABLE } from '../process/simulator-proxy.ts';
import { type ChunkSlots, TransferBuffer } from '../process/transfer-buffer.ts';
import { BufferFile, type BufferStorage, fileStorage } from './buffer-file.ts';
import { releaseResources, resourcesOf } from './live-swarms.ts';
import { describeTensor, LoopModel } from './loop-model.ts';
import { type LayersModelLike, listTensors } from './loop-tensors.ts';
import { ClientProbe, type LossProbeOptions } from './loss-probe.ts';
import { type OptimizerLike, requireRestorable } from './optimizer-state.ts';
import { OverwriteCheck } from './overwrite-check.ts';
import { SidecarClient, type SidecarLink } from './sidecar-client.ts';
import { Swarm } from './swarm-handle.ts';
import { TensorTransfer } from './tensor-transfer.ts';
import type { VariableLike } from './variable-values.ts';

/**
 * The options of `joinSwarm`. Pass either `model` or `tensors`. An omitted option comes from the variable
 * `MURMUR_<OPTION>`, which `murmur exec` sets, or else from the ranks of torchrun, Slurm or MPI.
 */
export interface JoinOptions<Batch = unknown> {
  /** A `tf.LayersModel`. Compile it first, so that the swarm knows its optimizer. */
  readonly model?: LayersModelLike | undefined;
  /** The weights by name. Each sync overwrites them in place. */
  readonly tensors?: Readonly<Record<string, Float32Array | VariableLike>> | undefined;
  /**
   * The `tf.Optimizer`, whose gradients are then corrected and whose state is checkpointed. For any other optimizer, pass
   * `adaptive` if it normalizes its steps, as Adam does, and `linear` for SGD with or without momentum.
   * The default is the model's optimizer, and `linear` for `tensors`.
   */
  readonly optimizer?: OptimizerLike | 'linear' | 'adaptive' | undefined;
  /** Whether all peers end with the buffers of one of them, such as batch norm statistics. The default is true. */
  readonly broadcastBuffers?: boolean | undefined;
  /** The name of the run. Peers with different names refuse each other. */
  readonly name?: string | undefined;
  /** The number of peers to wait for, which is also the number of data shards. The default is that of the swarm, or 1. */
  readonly peers?: number | undefined;
  /** This peer's data shard, counted from 0. By default, the peers agree on one each. */
  readonly shard?: number | undefined;
  /** The step of the checkpoint that the loop has loaded. The weights of the peer with the highest one win. */
  readonly step?: number | undefined;
  /** Gives the swarm the work of this many steps per peer. Fast peers do more of it, and `done` ends all loops together. */
  readonly maxSteps?: number | undefined;
  /** The samples in one optimizer step. If peers differ in it, pass it on all, so that every sample counts alike. */
  readonly batchSize?: number | undefined;
  /** The name of a score of `evaluate`. `finish` then ends with the evaluated model that was best in it. */
  readonly keepBest?: string | undefined;
  /** Required with `keepBest`, unless that names a standard metric, such as `loss` or `accuracy`. */
  readonly greaterIsBetter?: boolean | undefined;
  /** Prunes this peer's replica gradually to this fraction of zeros, or to `'2:4'`. It needs `maxSteps`. */
  readonly sparsity?: number | '2:4' | undefined;
  /** Quantizes this peer's replica to 2 to 8 bits per weight. It needs `maxSteps`. */
  readonly bits?: number | undefined;
  /** The number of weights that share a scale. The default is 128, or all weights of an output if 128 does not divide them. */
  readonly groupSize?: number | undefined;
  /** How the sparsity is divided among the tensors. The default is `layer-adaptive`. */
  readonly pruner?: string | undefined;
  /** The default is `integer` with a `groupSize` or at least 4 bits, and otherwise `k-means`. */
  readonly quantizer?: string | undefined;
  /** Tensors to compress besides the kernels of larger layers. In a name, `*` matches any text. */
  readonly include?: string | readonly string[] | undefined;
  /** Tensors to leave uncompressed. */
  readonly exclude?: string | readonly string[] | undefined;
  /** Where to listen, as `host:port` or a multiaddr. The first peer defaults to port 4001, and the others to any port. */
  readonly listen?: string | readonly string[] | undefined;
  /** The addresses that other peers should dial, if they differ from `listen`. */
  readonly announce?: string | readonly string[] | undefined;
  /** The addresses of any other peers in the run, or `lan` to find them on the local network. */
  readonly join?: string | readonly string[] | undefined;
  /** The addresses of relays, for peers that cannot reach each other. */
  readonly relay?: string | readonly string[] | undefined;
  /** The string that `murmur invite` printed, or a file with it. It supplies the addresses, the key and `peers`. */
  readonly invite?: string | undefined;
  /** A key file, which every peer must have. The default is the key in `MURMUR_KEY`, or else the user's key. */
  readonly key?: string | undefined;
  /** A file that lists the allowed peer IDs, one per line. By default, any peer with the key may join. */
  readonly allow?: string | undefined;
  /** The folder for the peer's identity, checkpoints and events, from which it resumes after a crash. */
  readonly state?: string | undefined;
  /** The limit on the average rate of all that this peer uploads, in bytes per second. */
  readonly budget?: number | undefined;
  /** Set this on every peer if some may be malicious. Peers whose updates raise this loss are expelled by majority. */
  readonly untrusted?: LossProbeOptions<Batch> | undefined;
  /** The JSON Lines file to append events to, for `murmur report`. The default is `events.jsonl` in `state`. */
  readonly events?: string | undefined;
  /** Where to serve Prometheus metrics and `murmur watch`: a port for this machine only, or `host:port`. */
  readonly metrics?: number | string | undefined;
  /** Called with each warning. By default, warnings go to `console.warn`. */
  readonly onWarning?: ((message: string) => void) | undefined;
  /** Called with each progress line. By default, they go to standard error unless `MURMUR_LOG_LEVEL` is `warning`. */
  readonly onInfo?: ((message: string) => void) | undefined;
}

/** The TensorFlow.js optimizers whose steps are proportional to the gradient. */
const LINEAR_OPTIMIZERS = ['SGD', 'Momentum'];

/**
 * Joins a swarm with your own training loop. It starts a peer in a child process, waits for the other peers, and
 * overwrites the weights with those of the swarm. An earlier peer of this process with the same weights, address or
 * state folder leaves first.
 *
 * @throws MurmurError with the code CONFIG_INVALID, ADDRESS_UNAVAILABLE, JOIN_FAILED, TENSORS_DIFFER or STATE_UNUSABLE
 */
export async function joinSwarm<Batch>(options: JoinOptions<Batch>): Promise<Swarm> {
  const strategy = process.env[STRATEGY_VARIABLE];
  if (strategy !== undefined) throw configError('strategy', `${strategy} runs only with PyTorch`, 'use adaptive');
  return joinThrough(childProcess, options);
}

/** Where a loop's sidecar runs. */
export interface SidecarHost {
  /** Whether the loop has the process to itself, and so answers for its exit status. */
  readonly isScript?: boolean;
  connect(log: Readonly<Record<LogLevel, (line: string) => void>>): SidecarLink;
  openSlots(opening: Responses['open']): ChunkSlots;
  openStorage(): BufferStorage;
}

const childProcess: SidecarHost = {
  isScript: true,
  connect: (log) => new SidecarClient(log),
  openSlots: ({ buffer }) => new TransferBuffer(buffer),
  openStorage: () => fileStorage,
};

export async function joinThrough(host: SidecarHost, options: JoinOptions): Promise<Swarm> {
  const { model, tensors, optimizer, broadcastBuffers = true, untrusted, onWarning, onInfo, ...place } = options;
  if (
    untrusted !== undefined &&
    (typeof untrusted.loss !== 'function' || untrusted.batches?.[Symbol.iterator] === undefined)
  ) {
    const hint = 'pass { batches, loss }, so that this peer can test the updates of the others';
    throw configError('untrusted', 'needs data and a loss function', hint);
  }
  const loopModel = new LoopModel(() => {
    const all = listTensors({ model, tensors });
    return all.map((tensor) => (broadcastBuffers || tensor.role !== 'buffer' ? tensor : { ...tensor, role: 'local' }));
  });
  const { listen, announce, join, relay } = place;
  const lists = { listen: listOf(listen), announce: listOf(announce), join: listOf(join), relay: listOf(relay) };
  const loopOptions = {
    ...place,
    ...lists,
    include: listOf(place.include),
    exclude: listOf(place.exclude),
    untrusted: untrusted !== undefined,
  };
  const log = { info: onInfo ?? consoleLog('info'), warning: onWarning ?? consoleLog('warning') };
  const resources = resourcesOf(loopModel.all, loopOptions);
  if (await releaseResources(resources)) log.warning('this process had joined already, so its earlier peer has left');
  const tfOptimizer = () => (typeof optimizer === 'object' ? optimizer : model?.optimizer);
  const client = host.connect(log);
  let transfer: TensorTransfer | undefined;
  try {
    const opening = await client.request({
      op: 'open',
      version: SIDECAR_PROTOCOL_VERSION,
      framework: 'typescript',
      script: scriptName(),
      broadcastsBuffers: broadcastBuffers,
      inGroup: false,
      finishedRuns: SidecarClient.finishedRuns,
      options: loopOptions,
      tensors: await Promise.all(loopModel.all.filter(({ role }) => role !== 'local').map(describeTensor)),
    });
    const weights = loopModel.named(opening.regions.weights);
    const constants = loopModel.named(opening.regions.constants);
    transfer = new TensorTransfer(client, host.openSlots(opening), opening);
    await transfer.upload('start', weights);
    await transfer.upload('constants', constants);
    const joined = await client.request({ op: 'join' });
    if (joined.hasNewConstants) await transfer.download('constants', constants);
    const overwrites = new OverwriteCheck();
    await overwrites.around(weights, () => transfer!.download('weights', weights));
    await loopModel.remember();
    if (joined.state?.isRestored && !options.step) requireRestorable(tfOptimizer(), joined.state.folder);
    const allTensors = () => listTensors({ model, tensors });
    const buffers = await BufferFile.open(host.openStorage(), joined.state, allTensors, tfOptimizer);
    const parts = { buffers, client, transfer, overwrites, model: loopModel, weightNames: opening.regions.weights };
    const stopFitting = () => {
      if (model !== undefined) model.stopTraining = true;
    };
    return new Swarm(
      {
        ...parts,
        probe: untrusted ? new ClientProbe(untrusted) : null,
        isSimulated: opening.isSimulated,
        isScript: host.isScript ?? false,
        maxSteps: options.maxSteps ?? Number.POSITIVE_INFINITY,
        hasOwnCheckpoint: (options.step ?? 0) > 0,
        compresses: Boolean(options.sparsity || options.bits),
        keepsBest: options.keepBest !== undefined,
        stopFitting,
        resources,
        allTensors,
        warn: log.warning,
        tfOptimizer,
        optimizer: () => (typeof optimizer === 'string' ? optimizer : kindOf(tfOptimizer())),
        learningRate: () => Number(tfOptimizer()?.getConfig?.()['learningRate']),
      },
      joined,
    );
  } catch (error) {
    transfer?.close();
    await client.close('it could not join');
    throw error;
  }
}

function consoleLog(level: LogLevel): (message: string) => void {
  return isLogLevelHidden(level) ? () => {} : (message) => console.warn(`murmuration: ${message}`);
}

function kindOf(optimizer: OptimizerLike | undefined): 'linear' | 'adaptive' {
  const name = optimizer?.getClassName();
  return name === undefined || LINEAR_OPTIMIZERS.includes(name) ? 'linear' : 'adaptive';
}

function listOf(texts: string | readonly string[] | undefined): string[] | undefined {
  return texts === undefined ? undefined : [texts].flat();
}

function scriptName(): string {
  const script = process.argv[1] ?? 'node';
  return basename(script, extname(script));
}
