import type { ModelPart } from '../../../../protocols/models/messages.ts';
import type { ModelChannels } from '../../../../protocols/models/model-channels.ts';
import type { ExchangeConfig } from '../../../../src/config/swarm-config.ts';
import type { PeerName } from '../../../../src/sum/origin.ts';
import type { Random } from '../../../../src/support/random.ts';
import type { OwnModel } from './own-model.ts';

export interface MixerComponents {
  readonly exchange: ExchangeConfig;
  readonly model: Pick<OwnModel, 'values' | 'add' | 'part'>;
  readonly channels: Pick<ModelChannels, 'send' | 'request'>;
  readonly self: PeerName;
  /** Returns the names of the other peers that are currently reachable, sorted. */
  readonly others: () => readonly PeerName[];
  readonly random: Random;
}

/**
 * An algorithm that combines a peer's model with those of other peers during training. Both methods throw STREAM_CLOSED
 * if the other peer has left.
 */
export interface Mixer {
  /** Whether the next round must wait for `trained` to resolve. */
  readonly isAwaited: boolean;
  /** Whether this peer has trained more than its share and must wait for the others. Defaults to false. */
  readonly isAhead?: boolean;
  /** Called after a round, unless the previous call is still pending. */
  trained(): Promise<void>;
  /** Handles a model or fragment from another peer. Returns the reply, or null if there is none. */
  received(part: ModelPart, from: PeerName): Promise<ModelPart | null>;
}
