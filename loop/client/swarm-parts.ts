import type { BufferFile } from './buffer-file.ts';
import type { LoopModel } from './loop-model.ts';
import type { LoopTensor } from './loop-tensors.ts';
import type { ClientProbe } from './loss-probe.ts';
import type { OptimizerLike } from './optimizer-state.ts';
import type { OverwriteCheck } from './overwrite-check.ts';
import type { SidecarLink } from './sidecar-client.ts';
import type { TensorTransfer } from './tensor-transfer.ts';

/** What joining has set up for a `Swarm`. */
export interface SwarmParts {
  readonly client: SidecarLink;
  readonly transfer: TensorTransfer;
  readonly overwrites: OverwriteCheck;
  readonly model: LoopModel;
  readonly buffers: BufferFile | null;
  /** Lists the current tensors, including any buffers that the peers do not share. */
  readonly allTensors: () => readonly LoopTensor[];
  /** The trainable tensors, in the order of the transfers. */
  readonly weightNames: readonly string[];
  readonly tfOptimizer: () => OptimizerLike | undefined;
  readonly optimizer: () => 'linear' | 'adaptive';
  /** Returns NaN if the optimizer is out of reach. */
  readonly learningRate: () => number;
  readonly maxSteps: number;
  /** Whether the loop has passed a `step`, and so chooses its first epoch itself. */
  readonly hasOwnCheckpoint: boolean;
  readonly keepsBest: boolean;
  readonly compresses: boolean;
  /** Ends `model.fit` after the current batch. */
  readonly stopFitting: () => void;
  /** See `resourcesOf`. */
  readonly resources: readonly unknown[];
  readonly warn: (message: string) => void;
  /** Null if peers trust each other. */
  readonly probe: ClientProbe | null;
  /** Whether steps take virtual time. */
  readonly isSimulated: boolean;
  /** See `SidecarHost.isScript`. */
  readonly isScript: boolean;
}
