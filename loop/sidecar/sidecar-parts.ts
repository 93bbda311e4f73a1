import type { AccumulatorClient } from '../../peer/accumulator/accumulator-client.ts';
import { AccumulatorHost } from '../../peer/accumulator/accumulator-host.ts';
import { ReplicaWeights } from '../../peer/accumulator/vectors/replica-weights.ts';
import { UpdateEncoder } from '../../peer/accumulator/vectors/update-encoder.ts';
import { Engine, type EngineComponents, type EngineInit } from '../../peer/engine/engine.ts';
import type { OwnLoopRun } from '../../peer/events/events.ts';
import type { StreamCosts } from '../../peer/planner/round-plan.ts';
import type { Streaming } from '../../peer/planner/time-to-result.ts';
import { ClosingPasses } from '../../peer/sync/closing/closing-passes.ts';
import type { Flusher } from '../../peer/sync/flusher.ts';
import { PartitionSync } from '../../peer/sync/partition-sync.ts';
import { streamPlanningOf } from '../../peer/sync/stream-settings.ts';
import type { ControlVariates } from '../../peer/sync/variates/control-variates.ts';
import type { Criterion } from '../../protocols/evaluation/messages.ts';
import type { Description, Launch, RegionName } from '../../protocols/tensors/messages.ts';
import { serveTensors } from '../../protocols/tensors/tensor-source.ts';
import type { CompressionPlan } from '../../src/compression/named/plan.ts';
import { peerRandom } from '../../src/config/swarm-config.ts';
import { inlinePool, type JobPool } from '../../src/kernels/job-pool.ts';
import type { CreateSpool } from '../../src/support/spool.ts';
import type { Disk } from '../../src/system/disk.ts';
import { BestModelKeeper } from './evaluation/best-model.ts';
import { LoopEvaluation } from './evaluation/loop-evaluation.ts';
import { FinalAverage } from './finishing/final-average.ts';
import { LoopEnding } from './finishing/loop-ending.ts';
import { TailAverage } from './finishing/tail-average.ts';
import { LoopProbe } from './guards/loop-probe.ts';
import { PaceWarnings } from './guards/pace-warnings.ts';
import { StepMonitor } from './guards/step-monitor.ts';
import { explainMismatch } from './joining/explain-mismatch.ts';
import { requireSameConstants } from './joining/same-start.ts';
import { SharedTensors } from './joining/shared-tensors.ts';
import { LoopSchedule } from './loop-schedule.ts';
import { LoopStatusBoard } from './loop-status.ts';
import type { ModelLayout } from './model-layout.ts';
import { spelledFor } from './option-spelling.ts';
import { LoopState } from './storage/loop-state.ts';
import { LoadedWeights } from './syncing/loaded-weights.ts';
import { LoopCompression } from './syncing/loop-compression.ts';
import { LoopPriority } from './syncing/loop-priority.ts';
import { LoopSync, syncDepthOf } from './syncing/loop-sync.ts';

/** Larger models never wait for the other peers, so that a sync costs only the copies. */
const MAX_WAITING_PARAMETERS = 2 ** 22;

export interface SidecarComponents extends Pick<EngineComponents, 'network' | 'clock' | 'memory' | 'arePeersStarting'> {
  /** Required for a state folder. */
  readonly disk?: Disk;
  readonly createSpool: CreateSpool;
  /** Lets pending I/O and timers run. */
  readonly yieldToIo: () => Promise<void>;
  /** Returns the CPU time of the process. */
  readonly cpuMs?: () => number;
  /** See `StreamCostMeter.charged`. */
  readonly chargedCosts?: StreamCosts | undefined;
  /** Defaults to no threads. */
  readonly pool?: JobPool;
}

export interface SidecarInit extends Pick<EngineInit, 'config' | 'shard' | 'identity' | 'join' | 'job' | 'emit'> {
  readonly model: ModelLayout;
  readonly run: OwnLoopRun;
  /** The name of the loop's framework, for the `ready` event and the spelling of options in messages. */
  readonly framework: string;
  readonly launch: Launch;
  /** False if the loop keeps its buffers local, and so has not listed them. */
  readonly broadcastsBuffers: boolean;
  /** Whether the loop's weights are on an accelerator. Defaults to false. */
  readonly isAccelerated?: boolean | undefined;
  /** Whether a supervisor has started the script again after a failure. Defaults to false. */
  readonly isRestarted?: boolean;
  /** See `Resumption`. Defaults to false. */
  readonly isReplay?: boolean | undefined;
  /** The steps at which the loop's trainer ends, if it has one. */
  readonly plannedSteps?: number | null | undefined;
  /** The limit on the average upload rate in bytes per second, or null for none. */
  readonly budget: number | null;
  /** The memory limit of the update log. */
  readonly logBytes: number;
  readonly streaming: Streaming;
  /** The steps per peer that the swarm takes together, or null if the loop decides when it ends. */
  readonly maxSteps: number | null;
  /** The samples in one optimizer step, or null if they are not known. */
  readonly batchSize: number | null;
  /** Null to train on the shared weights as they are. Requires `maxSteps`. */
  readonly compression: CompressionPlan | null;
  /** Null to end with the final model. */
  readonly keepBest: Criterion | null;
  /** The folder for checkpoints, or null to write none. */
  readonly state: string | null;
}

export interface SidecarParts {
  readonly engine: Engine;
  readonly host: AccumulatorHost;
  readonly tensors: SharedTensors;
  readonly weights: ReplicaWeights;
  readonly sync: LoopSync;
  readonly loaded: LoadedWeights;
  readonly status: LoopStatusBoard;
  readonly probe: LoopProbe | null;
  readonly variates: ControlVariates | null;
  readonly evaluation: LoopEvaluation;
  readonly best: BestModelKeeper | null;
  readonly monitor: StepMonitor;
  readonly flusher: Flusher;
  readonly ending: LoopEnding;
  readonly compression: LoopCompression | null;
  readonly state: LoopState | null;
  /** Registers the protocol handlers and the accumulator's listeners. Call it before the engine joins. */
  readonly start: () => void;
}

/**
 * Creates and connects the parts of a sidecar.
 *
 * @param supervise Reports the failure of a task that runs in the background.
 */
export function createSidecarParts(
  components: SidecarComponents,
  init: SidecarInit,
  supervise: (task: Promise<unknown>) => void,
): SidecarParts {
  const { network, clock, createSpool, yieldToIo, pool = inlinePool } = components;
  const { config, model, identity, budget, launch, framework, maxSteps, batchSize, isAccelerated = false } = init;
  const parameters = config.layout.size;
  const isTrusted = config.maxUpdateNorm === null;
  const priority = new LoopPriority(clock, yieldToIo);
  const { pause } = priority;
  const tensors = new SharedTensors(model, createSpool);
  const lastStep = (): number => {
    // The steps of the last upload are in no sync.
    schedule?.advance(0);
    return Math.floor(schedule?.progress.steps ?? engine.steps);
  };
  const resumption = {
    step: launch.step,
    limit: maxSteps ?? init.plannedSteps ?? null,
    isReplay: init.isReplay ?? false,
  };
  const state: LoopState | null =
    init.state === null
      ? null
      : new LoopState(
          { disk: components.disk!, createSpool, tensors, pause, lastStep },
          init.state,
          launch.name,
          resumption,
        );
  const client: AccumulatorClient = {
    start: async (checkpoint) => {
      if (checkpoint !== null) state!.requireContinuation(checkpoint.head);
      if (checkpoint !== null)
        requireSameConstants(await state!.restoreTensors(checkpoint.head.run), 'the state folder', launch.step);
      return { backend: framework, shardSamples: 0, testSamples: 0, dataDigest: null };
    },
  };
  const random = peerRandom(config.seed, init.shard.known ?? 0).fork('selection');
  const host = new AccumulatorHost({ clock, createSpool, pool, pause, client }, { config, origin: identity.origin });
  const { accumulator } = host;
  const encoder = new UpdateEncoder({ host, pool, clock, random }, config);
  const describe = (): Description => ({
    peers: config.peers,
    shard: init.shard.known,
    precedence: tensors.precedence,
    regions: tensors.describe(),
  });
  const engine: Engine = new Engine(
    {
      ...components,
      accumulator: host,
      reader: host,
      prepare: host.prepareFrame,
      allocate: createSpool,
      pause: priority.afterSync,
      yieldThread: pause,
      checkpoints: state ?? undefined,
    },
    {
      ...init,
      emit: (event) =>
        init.emit(event.type === 'warning' ? { ...event, message: spelledFor(framework, event.message) } : event),
      run: {
        describe: () => ({ kind: 'loop', description: describe() }),
        requireSame: (saved) => void state!.requireSameModel(saved),
      },
      planning: {
        ...streamPlanningOf(config, init.streaming),
        budget,
        isAccelerated,
        maxSteps,
        // Waiting would hold a fast peer to the pace of a slow one.
        mayWait: parameters <= MAX_WAITING_PARAMETERS && maxSteps === null,
      },
      status: () => ({ confirmedAtSamples: null, ...partitions.status, loop: status.status }),
      explainMismatch: (peer) => explainMismatch(components, peer, { name: launch.name, layout: config.layout }),
      onStatus: (from) => status.check(from),
    },
  );
  const { node, rounds } = engine;
  engine.planner.streamCosts.charged = components.chargedCosts ?? null;
  engine.planner.streamCosts.threads = pool.threads;
  const weights = new ReplicaWeights(
    { accumulator, pool, start: () => tensors.regions.start! },
    model.trainable,
    init.compression,
  );
  const monitor = new StepMonitor(node, accumulator);
  const terms = { peers: config.peers, step: launch.step, batchSize };
  const schedule = maxSteps === null ? null : new LoopSchedule(node, { ...terms, maxSteps });
  const status: LoopStatusBoard = new LoopStatusBoard(node, monitor, {
    batchSize,
    hasLocalBuffers: !init.broadcastsBuffers,
    schedule,
  });
  const probe = isTrusted ? null : new LoopProbe(host, (harmful) => node.exchange.expulsions!.accuse(harmful));
  const { compressor } = weights;
  const compression =
    compressor && new LoopCompression({ compressor, weights, schedule: schedule!, node, pause }, parameters);
  const warnings = new PaceWarnings(engine, clock);
  const partitions: PartitionSync = new PartitionSync(
    {
      network,
      clock,
      engine,
      host,
      encoder,
      weights,
      pause,
      supervise,
      progress: () => ({ ...schedule!.progress, maxSteps: maxSteps! }),
    },
    { config, layout: model.trainable, batchSize, depth: syncDepthOf(isAccelerated) },
  );
  partitions.schedule.size = compressor && {
    density: compressor.plan.density,
    bitsPerWeight: compressor.bitsPerWeight,
  };
  const { fairness, rule, variates, flusher } = partitions;
  const average = new FinalAverage({ node, clock, weights, rounds, flusher }, parameters);
  const closing = new ClosingPasses({ engine, clock, accumulator, pause, partitions, pool }, config);
  const sync = new LoopSync(
    {
      ...components,
      engine,
      accumulator,
      partitions,
      weights,
      isAccelerated,
      monitor,
      probe,
      priority,
      status,
      average,
      warnings,
      compression,
      state,
      supervise,
    },
    model.trainable,
  );
  const tail = new TailAverage({ engine, host, status, fairness, rule, createSpool }, config.layout);
  const ending = new LoopEnding(
    {
      ...components,
      engine,
      accumulator: host,
      flusher,
      tensors,
      weights,
      status,
      average,
      tail,
      closing,
      pause,
      state,
      compression,
    },
    init,
  );
  const best =
    init.keepBest && new BestModelKeeper({ ...components, pause, reporter: node.reporter }, init.keepBest, init.state);
  const evaluation = new LoopEvaluation(
    { ...components, engine, accumulator: host, weights, pause, best, constants: () => tensors.regions.constants },
    config,
    model,
  );
  const contentOf = (name: RegionName, digest: string) =>
    tensors.regions[name]?.digest === digest ? tensors.regions[name].content : evaluation.buffersWith(digest);
  const start = () => {
    host.detector = probe?.detector ?? null;
    host.addListener({ onFrame: (frame) => tail.record(frame) });
    partitions.start();
    evaluation.subscribe();
    serveTensors(
      { network, clock },
      {
        admits: (peer) => node.connector.admitsSoon(peer),
        describe: (peer) => {
          status.onAsked(peer);
          return { ...describe(), launch, replica: tensors.replica };
        },
        contentOf,
        onProgress: (peer, content, ...sizes) =>
          node.reporter.transferred({ direction: 'upload', content, member: node.members.get(peer)! }, ...sizes),
      },
    );
  };
  return {
    start,
    engine,
    host,
    tensors,
    weights,
    sync,
    loaded: new LoadedWeights({ engine, clock, host, weights, partitions, status }, config),
    status,
    probe,
    variates,
    evaluation,
    best,
    monitor,
    flusher,
    ending,
    compression,
    state,
  };
}
